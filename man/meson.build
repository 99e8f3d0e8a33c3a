# Pages whose tables are made from the programs' own: name, section, program.
page_lib = static_library('page', 'config_table.c', 'page.c', include_directories: root_inc,
  dependencies: conf)
page = declare_dependency(link_with: page_lib, dependencies: conf)
protocol_page = executable('protocol_page', 'protocol_page.c', include_directories: root_inc,
  dependencies: page)
pages = [['gantry-protocol', '7', protocol_page]]
plain_pages = []
if build_agent
  agent_page = executable('agent_page', 'agent_page.c', include_directories: root_inc,
    dependencies: page)
  storage_page = executable('storage_page', 'storage_page.c', include_directories: root_inc,
    dependencies: [page, storage])
  pages += [['gantryd.yaml', '5', agent_page], ['gantry-storage', '7', storage_page]]
  plain_pages += [['gantry-backup', '7'], ['gantry-import', '7'], ['gantry-proxmox', '7']]
  plain_pages += [['gantry-cluster', '7'], ['gantry-guests', '7'], ['gantry-network', '7']]
  plain_pages += [['gantry-api', '8'], ['gantry-pvefs', '8'], ['gantryd', '8'], ['pvesh', '1']]
endif
if build_console
  console_page = executable('console_page', 'console_page.c', include_directories: root_inc,
    dependencies: [page, command, view])
  pages += [['gantry', '1', console_page], ['gantry-config', '5', console_page]]
  plain_pages += [['gantry-console', '1']]
endif

mandoc = find_program('mandoc', required: false)
foreach entry : pages
  name = entry[0] + '.' + entry[1]
  made = custom_target(name, input: name + '.in', output: name,
    command: [entry[2], '@INPUT@'], capture: true,
    install: true, install_dir: get_option('mandir') / 'man' + entry[1])
  if mandoc.found()
    test('man ' + name, mandoc, args: ['-T', 'lint', '-W', 'warning', made], suite: 'unit')
  endif
endforeach
foreach entry : plain_pages
  name = entry[0] + '.' + entry[1]
  install_man(name)
  if mandoc.found()
    test('man ' + name, mandoc, args: ['-T', 'lint', '-W', 'warning', files(name)], suite: 'unit')
  endif
endforeach
