agent_sources += files(
  'all.c',
  'choice.c',
  'clean.c',
  'jobs.c',
  'methods.c',
  'old.c',
  'place.c',
  'restore.c',
  'run.c',
  'tasks.c',
  'verify.c',
)
