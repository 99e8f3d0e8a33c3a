guest_sources = files(
  'cloud_init.c',
  'backup.c',
  'disks.c',
  'drivers.c',
  'fields.c',
  'file.c',
  'guard.c',
  'move_offer.c',
  'needs.c',
  'report.c',
  'summary.c',
)
subdir('kvm')
subdir('lxc')
guest_deps = [wire, job, proc, storage, backup, threads, libm, dependency('lxc'),
  dependency('libvirt'), dependency('libvirt-qemu'), dependency('libxml-2.0')]
guest_lib = static_library('guest', guest_sources, include_directories: root_inc,
  dependencies: guest_deps)
guest = declare_dependency(link_with: guest_lib, dependencies: guest_deps)
