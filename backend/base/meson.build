# What every program uses: errors, I/O, text, progress, and running other programs.
base_lib = static_library('base',
  'directory.c',
  'error.c',
  'io.c',
  'job.c',
  'lock.c',
  'mounts.c',
  'proc.c',
  'program.c',
  'pump.c',
  'text.c',
  'wait.c',
  include_directories: root_inc, dependencies: [glib, jansson], pic: true)
