subdir('methods')
wire_lib = static_library('wire',
  'channel.c', 'compat.c', 'error.c', 'image_name.c', 'io.c', 'message.c', 'method.c', 'method_check.c', 'object.c', 'phrase.c', 'pump.c', 'relay.c', 'ssh_key.c',
  'struct.c', 'task.c', 'text.c', 'version.c',
  'vm_files.c', 'vocabulary.c', 'volume_name.c', method_sources,
  include_directories: root_inc, dependencies: [glib, jansson], pic: true)
subdir('params')
wire = declare_dependency(link_with: wire_lib, sources: params_headers, include_directories: root_inc,
  dependencies: [glib, jansson])
