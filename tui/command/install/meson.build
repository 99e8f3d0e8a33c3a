# What shell.c runs on the machines, as a C string.
text = import('fs').read('machine.sh').replace('\\', '\\\\').replace('"', '\\"').replace('\n', '\\n')
configure_file(output: 'machine_script.h', configuration: {'MACHINE_SCRIPT': '"' + text + '"'})
# A part of the command line's library.
command_sources += files(
  'apply.c',
  'facts.c',
  'installer.c',
  'packages.c',
  'plan.c',
  'run.c',
  'shell.c',
)
subdir('image')
