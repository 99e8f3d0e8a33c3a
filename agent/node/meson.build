agent_sources += files(
  'identity.c',
  'methods.c',
  'monitor.c',
  'setup.c',
  'survey.c',
)
