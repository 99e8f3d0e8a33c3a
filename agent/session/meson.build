agent_sources += files(
  'hello.c',
  'login.c',
  'methods.c',
  'pool_roles.c',
  'review.c',
  'role_methods.c',
  'serve.c',
  'session.c',
  'tokens.c',
)
