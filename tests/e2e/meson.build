executable('driver-probe', 'driver_probe.c', include_directories: root_inc, dependencies: [guest, libm])
executable('volume-probe', 'volume_probe.c', include_directories: root_inc, dependencies: [storage])
if build_console
  executable('connection-probe', 'connection_probe.c', include_directories: root_inc, dependencies: [connection])
endif
