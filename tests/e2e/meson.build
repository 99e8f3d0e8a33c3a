executable('driver-probe', 'driver_probe.c', include_directories: root_inc, dependencies: [guest, libm])
if build_console
  executable('connection-probe', 'connection_probe.c', include_directories: root_inc, dependencies: [connection])
endif
