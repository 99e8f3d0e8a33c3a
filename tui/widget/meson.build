widget_deps = [model, screen]
widget_lib = static_library('widget',
  'cell.c',
  'chart.c',
  'choices.c',
  'form.c',
  'input.c',
  'menu.c',
  'method_form.c',
  'pager.c',
  'panel.c',
  'picker.c',
  'table.c',
  'table_draw.c',
  'table_groups.c',
  include_directories: root_inc, dependencies: widget_deps)
widget = declare_dependency(link_with: widget_lib, dependencies: widget_deps)
