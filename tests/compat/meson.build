surface = executable('surface', 'surface.c', include_directories: root_inc,
  dependencies: [command, view, conf, proxmox, store, local])
test('released surface', find_program('check_surface.py'), args: [surface, gantry, gantryd],
  suite: 'unit', protocol: 'tap', timeout: 120)
executable('history-probe', 'history_probe.c', include_directories: root_inc, dependencies: node)
