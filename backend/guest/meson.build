# Without libvirt and LXC, for whoever only describes guests.
spec_lib = static_library('spec', 'cloud_init.c', 'config_drive.c', 'fields.c', 'pending.c', 'spec.c', 'spec_check.c',
  'words.c',
  include_directories: root_inc, dependencies: wire)
spec = declare_dependency(link_with: spec_lib, dependencies: wire)

guest_sources = files(
  'backup.c',
  'boot_test.c',
  'device_files.c',
  'disks.c',
  'drivers.c',
  'file.c',
  'guard.c',
  'hookscript.c',
  'host_devices.c',
  'host_lvm.c',
  'lacks.c',
  'migration.c',
  'nameservers.c',
  'needs.c',
  'passthrough.c',
  'replicated.c',
  'replicator.c',
  'report.c',
  'restore.c',
  'source.c',
  'summary.c',
  'vlan.c',
)
subdir('kvm')
subdir('lxc')
guest_deps = [wire, spec, job, keeper, proc, storage, disk, backup, threads, libm, dependency('lxc'),
  dependency('libvirt'), dependency('libvirt-qemu'), dependency('libxml-2.0')]
guest_lib = static_library('guest', guest_sources, include_directories: root_inc,
  dependencies: guest_deps)
guest = declare_dependency(link_with: guest_lib, dependencies: guest_deps)
