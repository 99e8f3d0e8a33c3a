# High availability: the rule and the decisions, pure (SAFETY.md).
ha_sources = files('lease.c', 'message.c', 'plan.c')
ha_lib = static_library('ha', ha_sources, include_directories: root_inc, dependencies: glib)
ha = declare_dependency(link_with: ha_lib, dependencies: glib)

# How other processes ask the keeper.
keeper = declare_dependency(dependencies: wire,
  link_with: static_library('keeper', 'keeper_client.c', 'marks.c',
    include_directories: root_inc, dependencies: wire))
