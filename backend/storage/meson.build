storage_deps = [proc, job, pbs, dependency('gio-2.0'), dependency('libsodium'), dependency('libdeflate'), dependency('libnbd'), dependency('libvirt'), dependency('libxml-2.0')]
storage_lib = static_library('storage', 
  'checksum.c', 'foreign.c', 'credentials.c', 'pbs.c', 'secret.c',
  'cifs.c', 'device.c', 'iscsi.c', 'lock.c', 'lun.c', 'lvm.c', 'lvm_active.c', 'lvm_tool.c', 'remote.c',
  'btrfs.c', 'copy.c', 'dir.c', 'download.c', 'drivers.c', 'files.c', 'image.c', 'lvmthin.c', 'mount_record.c', 'nfs.c', 'pools.c', 'rbd.c', 'storage.c', 'subvolume.c',
  'blocks.c', 'delta.c', 'clone.c', 'handle.c', 'image_server.c', 'qcow2.c', 'snapshot.c', 'stream.c', 'transfer.c', 'tree_snapshot.c',
  'extents.c', 'mapper.c', 'thin_map.c', 'rsync.c', 'tool.c', 'tree.c', 'tree_extras.c', 'volumes.c', 'zfs.c', 'zfs_extents.c',
  include_directories: root_inc, dependencies: storage_deps)
storage = declare_dependency(link_with: storage_lib, dependencies: storage_deps)
