agent_sources += files(
  'list.c',
  'tasks.c',
)
