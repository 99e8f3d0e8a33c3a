executable('history-probe', 'history_probe.c', include_directories: root_inc, dependencies: node)
