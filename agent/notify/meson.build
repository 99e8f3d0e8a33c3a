agent_sources += files(
  'message.c',
  'methods.c',
  'notifier.c',
  'outbox.c',
  'tasks.c',
)
