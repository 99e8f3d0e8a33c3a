# Guests on their way from one node to another.
move_deps = [peer_client, guest, client, membership, task]
move_lib = static_library('move',
  'libvirt_calls.c',
  'file.c',
  'mirror.c',
  'directory.c',
  'peer.c',
  'switchover.c',
  'rsync.c',
  'volume.c',
  '../guest/disks/task_refs.c',
  'incoming/incoming.c',
  'incoming/plan.c',
  'incoming/replica.c',
  'incoming/volumes.c',
  'outgoing/outgoing.c',
  'outgoing/replica.c',
  'outgoing/transfer.c',
  'outgoing/volumes.c',
  include_directories: root_inc, dependencies: move_deps)
move = declare_dependency(link_with: move_lib, dependencies: move_deps)
agent_sources += files(
  'clone_to.c',
  'connection.c',
  'methods.c',
  'snapshots.c',
  'tasks.c',
)
