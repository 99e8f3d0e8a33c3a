# Guests on their way from one node to another.
move_deps = [peer, guest, job, membership, task]
move_lib = static_library('move',
  'calls.c',
  'drain.c',
  'drain_list.c',
  'drain_moves.c',
  'drain_plan.c',
  'file.c',
  'place.c',
  'purpose.c',
  'reception.c',
  'route.c',
  'source.c',
  'source_guest.c',
  'source_probe.c',
  'tree.c',
  include_directories: root_inc, dependencies: move_deps)
move = declare_dependency(link_with: move_lib, dependencies: move_deps)
agent_sources += files(
  'methods.c',
  'tasks.c',
)
