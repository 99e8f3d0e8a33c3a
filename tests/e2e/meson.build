executable('driver-probe', 'driver_probe.c', include_directories: root_inc, dependencies: [guest, libm])
executable('volume-probe', 'volume_probe.c', include_directories: root_inc, dependencies: [storage])
executable('bucket-probe', 'bucket_probe.c', include_directories: root_inc, dependencies: [backup])
executable('routes-probe', 'routes_probe.c', include_directories: root_inc, dependencies: [proxmox])
shared_module('valgrind-locks', 'valgrind_locks.c', name_prefix: '')
if build_console
  executable('connection-probe', 'connection_probe.c', include_directories: root_inc, dependencies: [connection])
  wrapped = []
  foreach name : ['screen_open', 'rpc_call', 'background_command_start', 'console_open_terminal',
    'console_open_shell_with_input', 'console_edit_settings', 'text_wrap', 'pager_add_line']
    wrapped += '-Wl,--wrap=' + name
  endforeach
  executable('console-tour', 'console_tour.c', objects: gantry.extract_objects('main.c'),
    include_directories: root_inc, dependencies: [command, view], link_args: wrapped)
endif
