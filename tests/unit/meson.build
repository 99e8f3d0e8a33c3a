# One program for each module. 'storage/secret' is storage/test_secret.c, built as test-secret.
unit_tests = [
  ['conf/conf', [conf]],
  ['conf/conf_console', [conf]],
  ['base/base', [wire]],
  ['base/io', [wire]],
  ['base/wait', [wire]],
  ['ha/placement', [placement]],
  ['ha/relief', [placement, libm]],
  ['wire/plan_text', [wire]],
  ['wire/reason', [wire]],
  ['wire/values', [wire]],
  ['wire/wire', [wire]],
]
if build_agent
  proxmox_node = declare_dependency(sources: 'proxmox/proxmox_node.c')
  random_spec = declare_dependency(sources: 'guest/random_spec.c')
  task_handlers = declare_dependency(sources: 'task/task_handlers.c')
  unit_tests += [
    ['backup/backup', [backup, declare_dependency(sources: 'backup/backup_server.c')]],
    ['backup/backup_audit', [backup]],
    ['backup/backup_format', [backup]],
    ['backup/backup_key', [backup]],
    ['backup/chunk_cache', [backup]],
    ['backup/s3_address', [s3]],
    ['backup/sha256', [backup]],
    ['backup/backup_kills', [backup]],
    ['backup/site_record', [site]],
    ['base/mounts', [wire]],
    ['node/outbox', [agent]],
    ['cluster/cluster', [agent]],
    ['cluster/cluster_reconcile', [agent]],
    ['cluster/cluster_change', [membership]],
    ['cluster/corosync_conf', [membership]],
    ['network/firewall', [firewall]],
    ['node/host', [node]],
    ['node/journal', [node]],
    ['guest/guest_documents', [agent]],
    ['guest/guests_lost', [agent]],
    ['guest/guests_refresh', [agent]],
    ['guest/guest_task', [agent]],
    ['guest/vitals', [agent]],
    ['guest/why', [agent]],
    ['guest/balloon', [guest]],
    ['ha/schedule_claims', [agent]],
    ['guest/parts', [guest]],
    ['guest/renames', [guest]],
    ['guest/traits', [guest]],
    ['formats/round_trip', [guest_import, random_spec]],
    ['formats/foreign', [guest_import]],
    ['node/history', [node]],
    ['guest/host_devices', [guest, proxmox_config]],
    ['proxmox/http', [https]],
    ['proxmox/api_command', [api]],
    ['proxmox/websocket', [https]],
    ['cluster/identity', [agent]],
    ['formats/import', [guest_import]],
    ['network/interfaces', [net]],
    ['network/vnet', [vnet]],
    ['node/disk', [disk]],
    ['node/installer', [agent]],
    ['guest/inventory', [agent]],
    ['guest/kvm', [guest]],
    ['guest/kvm_files', [guest]],
    ['guest/kvm_cpu', [guest]],
    ['storage/secret', [storage]],
    ['store/local', [local]],
    ['store/migrations', [local]],
    ['guest/lxc', [guest]],
    ['guest/lxc_cpuset', [guest]],
    ['wire/methods', [agent]],
    ['guest/move', [agent]],
    ['guest/needs', [guest]],
    ['network/net', [net]],
    ['network/net_plan', [net]],
    ['network/net_setup', [net]],
    ['node/ceph', [ceph]],
    ['node/new_node', [node, peer]],
    ['node/node', [node]],
    ['node/node_facts', [node]],
    ['node/updates', [updates]],
    ['node/guest_system', [updates]],
    ['cluster/peer', [peer]],
    ['proxmox/proxmox', [proxmox]],
    ['proxmox/proxmox_calls', [proxmox]],
    ['proxmox/proxmox_config', [proxmox, guest, proxmox_node]],
    ['proxmox/proxmox_raw', [proxmox_config, guest, proxmox_node]],
    ['proxmox/proxmox_edit', [proxmox]],
    ['base/rate', [agent]],
    ['store/replica', [store]],
    ['guest/application', [guest]],
    ['guest/spec', [random_spec, guest]],
    ['storage/storage', [storage]],
    ['storage/storage_blocks', [storage]],
    ['storage/disk_io', [storage]],
    ['storage/storage_dir', [storage]],
    ['storage/storage_zfs', [storage]],
    ['wire/volume_name', [wire]],
    ['store/store', [store]],
    ['store/store_content', [store]],
    ['store/store_group', [agent]],
    ['storage/storage_trend', [agent]],
    ['store/store_stream', [store]],
    ['task/await', [client]],
    ['task/task', [task, task_handlers]],
    ['base/worker', [agent]],
  ]
endif
if build_console
  test_terminal = declare_dependency(link_with: static_library('test-terminal', 'tui/terminal.c',
    include_directories: root_inc, dependencies: [screen, vterm, util]))
  unit_tests += [
    ['tui/command', [command, view]],
    ['tui/connection', [connection]],
    ['tui/relay', [connection]],
    ['tui/install', [command]],
    ['tui/consoles', [view, util]],
    ['tui/terminal', [pane]],
    ['tui/tui_action', [view, test_terminal]],
    ['tui/tui_forms', [view, test_terminal]],
    ['tui/tunnel', [connection]],
    ['tui/tui_claims', [model]],
    ['tui/tui_firewall', [model]],
    ['tui/tui_loss', [view, test_terminal]],
    ['tui/tui_issues', [view]],
    ['tui/tui_list', [view]],
    ['tui/tui_model', [model]],
    ['tui/tui_pages', [view, test_terminal]],
    ['tui/tui_table', [view, test_terminal]],
    ['tui/tui_screen', [widget, test_terminal]],
  ]
endif
if build_agent
  # It has a ring of its own in corosync's place.
  ring = []
  foreach name : ['membership_get_view', 'membership_count_lost_peers', 'membership_send_cpg_message']
    ring += '-Wl,--wrap=' + name
  endforeach
  unit_tests += [['ha/ha', [ha]]]
  # The keeper's watchdogs, with drivers of the test's own.
  unit_tests += [['ha/fence', [wire, storage, declare_dependency(link_args: '-Wl,--wrap=ioctl',
    sources: ['../../agent/ha/keeper/fence.c', '../../agent/ha/keeper/watchdog.c'])]]]
  unit_tests += [['ha/keeper', [wire, ha, peer, declare_dependency(link_args: '-Wl,--wrap=syncfs,--wrap=fstatfs64',
    sources: ['../../agent/ha/keeper/flush.c', '../../agent/ha/keeper/net.c'])]]]
  unit_tests += [['ha/ha_reach', [agent, declare_dependency(link_args: '-Wl,--wrap=cluster_manager_lost_nodes')]]]
  unit_tests += [['cluster/cluster_store', [agent, declare_dependency(link_args: ring)]]]
endif
if build_agent and build_console
  unit_tests += [['node/doctor', [doctor, model]]]
endif
foreach test : unit_tests
  name = test[0].split('/')[1]
  test(name, executable('test-' + name, test[0].replace('/', '/test_') + '.c',
    include_directories: root_inc, dependencies: test[1]),
    env: ['SOURCE_ROOT=' + meson.project_source_root()], suite: 'unit', protocol: 'tap', timeout: 120)
endforeach
