# A program of its own, since it is locked in memory: without libvirt and all else that the agent has.
executable('gantry-keeper', 'keeper.c', 'keeper_flush.c', 'keeper_guests.c', 'keeper_memory.c', 'keeper_net.c',
  'keeper_watchdog.c',
  include_directories: root_inc, dependencies: [wire, ha, peer], install: true)

agent_sources += files(
  'away.c',
  'firmware.c',
  'guest.c',
  'health.c',
  'identity.c',
  'lease_time.c',
  'leave.c',
  'leftover.c',
  'maintenance.c',
  'manager.c',
  'manager_guests.c',
  'manager_keeper.c',
  'manager_starts.c',
  'manager_view.c',
  'members.c',
  'gate.c',
  'reach.c',
  'roll.c',
  'methods.c',
  'supervisor.c',
  'tasks.c',
  'warnings.c',
)
