agent_sources += files(
  'bridges.c',
  'change.c',
  'links.c',
  'methods.c',
)
