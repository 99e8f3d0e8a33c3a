agent_sources += files(
  'all.c',
  'choice.c',
  'jobs.c',
  'keep.c',
  'methods.c',
  'old.c',
  'place.c',
  'restore.c',
  'run.c',
  'tasks.c',
)
