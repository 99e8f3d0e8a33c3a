subdir('unit')
if build_agent
  subdir('sim')
  subdir('e2e')
endif
if build_agent and build_console
  subdir('compat')
endif
if get_option('fuzz')
  subdir('fuzz')
endif
if get_option('bench')
  subdir('bench')
endif
