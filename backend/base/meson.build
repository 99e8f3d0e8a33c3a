# Only the agent's programs read mounts. The linker drops libmount from those that do not.
mounts_sources = build_agent ? ['mounts.c'] : []
libmount = build_agent ? [dependency('mount', version: '>=2.38')] : []

# What every program uses: errors, I/O, text, progress, and running other programs.
base_lib = static_library('base',
  'bytes.c',
  'danger/consent.c',
  'directory.c',
  'error.c',
  'io.c',
  'job.c',
  'lock.c',
  'parallel.c',
  'proc.c',
  'program.c',
  'pump.c',
  'size.c',
  'socket.c',
  'source.c',
  'subprocess.c',
  'text.c',
  'text_file.c',
  'wait.c',
  mounts_sources,
  include_directories: root_inc, dependencies: [glib, jansson, libmount], pic: true)
