agent_sources += files(
  'ask.c',
  'catalog.c',
  'change.c',
  'fill.c',
  'images.c',
  'media.c',
  'methods.c',
  'owner.c',
  'secrets.c',
  'storages.c',
  'upload.c',
)
