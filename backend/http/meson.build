# The HTTP client.
http_deps = [wire, threads, dependency('libcurl', version: '>=7.85'), dependency('openssl', version: '>=3.0')]
http_lib = static_library('http',
  'certificate.c',
  'client.c',
  'connection.c',
  'download.c',
  'failure.c',
  'proxy.c',
  'stream.c',
  include_directories: root_inc, dependencies: [http_deps, dependency('gnutls')])
http = declare_dependency(link_with: http_lib, dependencies: http_deps)
