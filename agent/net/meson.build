agent_sources += files(
  'boot.c',
  'change.c',
  'links.c',
  'management.c',
  'methods.c',
)
