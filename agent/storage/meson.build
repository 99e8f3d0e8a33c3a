agent_sources += files(
  'ask.c',
  'catalog.c',
  'change.c',
  'fill.c',
  'images.c',
  'methods.c',
  'secrets.c',
  'storages.c',
  'tasks.c',
  'upload.c',
  'volumes.c',
)
