# Proxmox VE's API for people and programs on the node. Without libvirt, LXC or SQLite, so that
# a call costs little.
api_deps = [proxmox, conf, yaml]
api_lib = static_library('api', 'agents.c', 'command.c', 'shell.c', 'silence.c', 'terminal.c', 'text.c',
  'tool.c', 'tool_access.c', 'tool_cluster.c', 'tool_dump.c', 'tool_guest.c', 'tool_pct.c',
  'tool_qm.c', 'tool_restore.c', 'tool_storage.c', 'tools.c',
  include_directories: root_inc, dependencies: api_deps)
api = declare_dependency(link_with: api_lib, dependencies: api_deps)
executable('pvesh', 'main.c', include_directories: root_inc, dependencies: api, install: true)
foreach name : ['ha-manager', 'pct', 'pveam', 'pvecm', 'pvenode', 'pvesm', 'pvesr', 'pveum',
  'pveversion', 'qm', 'qmrestore', 'vzdump']
  install_symlink(name, pointing_to: 'pvesh', install_dir: get_option('bindir'))
endforeach
# Where Proxmox VE has them: providers and crontabs call them by their whole paths.
foreach name : ['ha-manager', 'pct', 'pvesm', 'pveum', 'qm', 'qmrestore']
  install_symlink(name, pointing_to: '..' / get_option('bindir') / 'pvesh',
    install_dir: get_option('sbindir'))
endforeach

executable('vma', 'vma_main.c', 'terminal.c', include_directories: root_inc, dependencies: guest_import,
  install: true)

# The same as files.
executable('gantry-pvefs', 'pvefs.c', 'pvefs_caller.c', 'pvefs_cluster.c', 'pvefs_main.c',
  'pvefs_place.c', include_directories: root_inc, install: true,
  dependencies: [api, firewall, threads, dependency('fuse3', version: '>=3.12', include_type: 'system')])

# The same over HTTPS.
https_deps = [api, threads, dependency('libevent'), dependency('libevent_openssl'),
  dependency('openssl'), dependency('libdeflate'), meson.get_compiler('c').find_library('wslay')]
https_lib = static_library('https', 'answer.c', 'certificate.c', 'connection.c', 'console.c',
  'head.c', 'http.c', 'kept.c', 'pool.c', 'queue.c', 'server.c', 'talk.c', 'upload.c', 'websocket.c',
  include_directories: root_inc, dependencies: https_deps)
https = declare_dependency(link_with: https_lib, dependencies: https_deps)
executable('gantry-api', 'server_main.c', include_directories: root_inc, dependencies: https,
  install: true)

# Of the agent itself.
agent_sources += files(
  'login.c',
  'switch.c',
  'tokens.c',
)
