agent_sources += files(
  'calendar.c',
  'documents.c',
  'methods.c',
  'nodes.c',
  'readiness.c',
  'schedules.c',
  'summary.c',
)
