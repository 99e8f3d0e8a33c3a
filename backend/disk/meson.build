disk_lib = static_library('disk',
  'claim.c',
  'devices.c',
  'fstab.c',
  'health.c',
  'layout.c',
  'mount.c',
  'pools.c',
  'smart.c',
  'usage.c',
  include_directories: root_inc, dependencies: storage)
disk = declare_dependency(link_with: disk_lib, dependencies: storage)
