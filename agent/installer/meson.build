agent_sources += files(
  'boot.c',
  'command.c',
  'disks.c',
  'first_boot.c',
  'network.c',
  'pools.c',
  'settings.c',
  'system.c',
  'target.c',
  'volumes.c',
)
