subdir('unit')
if build_agent
  subdir('sim')
  subdir('e2e')
  subdir('compat')
endif
subdir('fuzz')
# kernel-lab/boot compiles its own copy. This one is for the warnings and for clang-tidy.
static_library('xstate', 'kernel-lab/xstate.c')
if get_option('bench')
  subdir('bench')
endif
