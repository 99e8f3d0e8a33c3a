# One program a module: name and dependencies, one a line.
unit_tests = [
  ['conf', [conf]],
  ['conf_console', [conf]],
  ['io', [wire]],
  ['placement', [placement]],
  ['wire', [wire]],
]
if build_agent
  proxmox_node = declare_dependency(sources: 'proxmox_node.c')
  task_handlers = declare_dependency(sources: 'task_handlers.c')
  unit_tests += [
    ['backup', [backup, declare_dependency(sources: 'backup_server.c')]],
    ['backup_key', [backup]], ['sha256', [backup]], ['backup_kills', [backup]], ['outbox', [agent]],
    ['cluster', [agent]], ['cluster_reconcile', [agent]], ['cluster_change', [membership]],
    ['corosync_conf', [membership]],
    ['firewall', [firewall]],
    ['journal', [node]],
    ['guest_documents', [agent]], ['guests_lost', [agent]], ['guest_task', [agent]],
    ['foreign', [guest_import]],
    ['history', [node]],
    ['host_devices', [guest, proxmox_config]],
    ['http', [https]], ['api_command', [api]], ['websocket', [https]],
    ['identity', [agent]],
    ['import', [guest_import]],
    ['interfaces', [net]], ['vnet', [vnet]],
    ['disk', [disk]],
    ['inventory', [agent]],
    ['kvm', [guest]], ['kvm_files', [guest]],
    ['kvm_cpu', [guest]], ['secret', [storage]],
    ['local', [local]],
    ['lxc', [guest]], ['lxc_cpuset', [guest]],
    ['methods', [agent]],
    ['move', [move]],
    ['needs', [guest]],
    ['net', [net]], ['net_plan', [net]],
    ['new_node', [node, peer]],
    ['node', [node]],
    ['node_facts', [node]],
    ['updates', [updates]],
    ['peer', [peer]],
    ['proxmox', [proxmox]], ['proxmox_calls', [proxmox]],
    ['proxmox_config', [proxmox, guest, proxmox_node]], ['proxmox_raw', [proxmox_config, guest, proxmox_node]],
    ['proxmox_edit', [proxmox]],
    ['rate', [agent]],
    ['replica', [store]],
    ['spec', [guest]],
    ['storage', [storage]],
    ['storage_blocks', [storage]],
    ['storage_dir', [storage]], ['storage_zfs', [storage]], ['volume_name', [wire]],
    ['store', [store]], ['store_content', [store]], ['store_group', [agent]], ['store_stream', [store]],
    ['task', [task, task_handlers]],
    ['worker', [agent]],
  ]
endif
if build_console
  test_terminal = declare_dependency(link_with: static_library('test-terminal', 'terminal.c',
    include_directories: root_inc, dependencies: [screen, vterm, util]))
  unit_tests += [
    ['command', [command, view]],
    ['connection', [connection]], ['relay', [connection]],
    ['install', [command]],
    ['consoles', [view, util]], ['terminal', [pane]],
    ['tui_action', [view, test_terminal]],
    ['tunnel', [connection]],
    ['tui_claims', [model]],
    ['tui_loss', [view, test_terminal]],
    ['tui_list', [view]],
    ['tui_model', [model]],
    ['tui_pages', [view, test_terminal]],
    ['tui_screen', [widget, test_terminal]],
  ]
endif
if build_agent
  # It has a ring of its own in corosync's place.
  ring = []
  foreach name : ['view', 'lost', 'send']
    ring += '-Wl,--wrap=membership_' + name
  endforeach
  # The keeper's watchdog, with a driver of the test's own.
  unit_tests += [['ha', [wire, ha, peer, declare_dependency(link_args: '-Wl,--wrap=ioctl',
    sources: '../../agent/ha/keeper_watchdog.c')]]]
  unit_tests += [['keeper', [wire, ha, peer, declare_dependency(link_args: '-Wl,--wrap=syncfs,--wrap=fstatfs64',
    sources: '../../agent/ha/keeper_flush.c')]]]
  unit_tests += [['ha_reach', [agent, declare_dependency(link_args: '-Wl,--wrap=cluster_part_lost')]]]
  unit_tests += [['cluster_store', [agent, declare_dependency(link_args: ring)]]]
endif
if build_agent and build_console
  unit_tests += [['doctor', [doctor, model]]]
endif
foreach test : unit_tests
  test(test[0], executable('test-' + test[0], 'test_@0@.c'.format(test[0]),
    include_directories: root_inc, dependencies: test[1]),
    env: ['SOURCE_ROOT=' + meson.project_source_root()], suite: 'unit', protocol: 'tap', timeout: 120)
endforeach
