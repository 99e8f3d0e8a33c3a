# A client of Proxmox Backup Server's protocol.
pbs_deps = [wire, client, threads, dependency('gio-2.0'), dependency('libnghttp2'), dependency('openssl', version: '>=3.0')]
pbs_lib = static_library('pbs',
  'client.c',
  'http.c',
  'http2.c',
  'link.c',
  include_directories: root_inc, dependencies: pbs_deps)
pbs = declare_dependency(link_with: pbs_lib, dependencies: pbs_deps)
