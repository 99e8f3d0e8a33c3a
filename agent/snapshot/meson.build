agent_sources += files(
  'jobs.c',
  'list.c',
  'rotate.c',
  'tasks.c',
)
