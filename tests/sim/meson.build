# The simulator of the replicated store: `sim` runs the code as it ships, `sim-mutants`
# the same with a switch for each way in which it can be broken on purpose.
sim_sources = files('model.c', 'random.c', 'sim.c', 'world.c', 'world_disk.c', 'world_fault.c',
  'world_network.c', 'world_node.c')
sim = executable('sim', sim_sources, include_directories: root_inc, dependencies: store)
sim_mutants = executable('sim-mutants', sim_sources, consensus_sources,
  c_args: '-DCONSENSUS_MUTANTS', include_directories: root_inc, dependencies: wire)

test('sim', sim, args: ['--events', '300000'], suite: ['unit', 'sim'], timeout: 300)
test('sim-million', sim, args: ['--events', '1000000', '--seed', '1000000'], suite: 'sim',
  timeout: 600)
# Each must be found out within so many events. Three nodes have all the ways to fail.
foreach mutant : ['commit-alone', 'ack-unsynced', 'promise-unsynced', 'adopt-early',
                  'rank-by-length', 'any-epoch', 'keep-tail', 'view-majority', 'no-dedupe',
                  'apply-early', 'adopt-part', 'change-anytime', 'forget-birth', 'torn-disk',
                  'lying-disk', 'read-unordered', 'read-unapplied', 'commit-unheard']
  test('sim-' + mutant, sim_mutants, args: ['--mutant', mutant, '--nodes', '3', '--events', '40000000'],
    suite: 'sim', timeout: 600)
endforeach

# High availability (ha_world.h), in the same way.
ha_sim_sources = files('ha.c', 'ha_alone.c', 'ha_away.c', 'ha_node.c', 'ha_world.c', 'random.c')
ha_sim = executable('ha', ha_sim_sources, include_directories: root_inc, dependencies: ha)
ha_sim_faults = executable('ha-faults', ha_sim_sources, ha_sources, c_args: '-DHA_MUTANTS',
  include_directories: root_inc, dependencies: placement)

test('ha', ha_sim, args: ['--events', '100000', '--nodes', '5'], suite: ['unit', 'sim'], timeout: 300)
test('ha-million', ha_sim, args: ['--events', '1000000', '--seed', '1000'], suite: 'sim', timeout: 600)
foreach fault : ['long-lease', 'minority', 'feed-always', 'impatient', 'not-quiet', 'old-proof', 'no-claim', 'any-session', 'one-end', 'same-sessions',
               'early-gift', 'no-return', 'stretch', 'short-memory', 'early-disarm', 'no-flush']
  test('ha-' + fault, ha_sim_faults, args: ['--fault', fault, '--events', '40000000', '--nodes', '5'],
    suite: 'sim', timeout: 600)
endforeach
# Two nodes with a quorum device, and the freeze: small worlds have these soonest.
test('ha-pair', ha_sim, args: ['--events', '1000000', '--nodes', '2'], suite: 'sim', timeout: 600)
foreach fault, nodes : {'two-sole': '2', 'early-give': '2', 'old-sole': '2', 'unlisted': '3', 'no-wait': '3',
                        'early-thaw': '3', 'long-hold': '3', 'old-hold': '3'}
  test('ha-' + fault, ha_sim_faults, args: ['--fault', fault, '--events', '40000000', '--nodes', nodes],
    suite: 'sim', timeout: 600)
endforeach

# Scenarios from files (scenarios/README.md), through the planning code.
scenario = executable('scenario', 'scenario.c', 'scenario_cluster.c', include_directories: root_inc,
  dependencies: ha)
foreach name : ['balance', 'contradictions', 'failback', 'freeze', 'groups', 'mending', 'shutdown']
  test('scenario-' + name, scenario, args: files('scenarios' / name + '.txt'), suite: ['unit', 'sim'])
endforeach

# Which guest is which (guests_world.h). The first three faults are those of release 0.4.0.
guests_sim_sources = files('guests.c', 'guests_acts.c', 'guests_failover.c', 'guests_node.c', 'random.c')
guests_sim = executable('guests', guests_sim_sources, reconcile_sources, include_directories: root_inc,
  dependencies: guest)
guests_sim_faults = executable('guests-faults', guests_sim_sources, reconcile_sources,
  c_args: '-DRECONCILE_MUTANTS', include_directories: root_inc, dependencies: guest)

test('guests-sim', guests_sim, args: ['--runs', '1000'], suite: ['unit', 'sim'], timeout: 300)
test('guests-sim-100000', guests_sim, args: ['--runs', '100000'], suite: 'sim', timeout: 3600)
foreach fault : ['path-only', 'no-moves', 'never-missing', 'no-survey', 'shared-uuid', 'stale-store',
                 'never-removes', 'early-removal', 'any-namesake', 'any-original', 'never-takes', 'never-unmarks']
  test('guests-sim-' + fault, guests_sim_faults, args: ['--fault', fault, '--runs', '10000'],
    suite: ['unit', 'sim'], timeout: 600)
endforeach

# Which of two sites may run a guest (sites_world.h).
sites_sim = executable('sites', 'sites.c', 'sites_ledger.c', 'sites_tasks.c', 'random.c', site_rule_sources,
  include_directories: root_inc, dependencies: wire)

test('sites-sim', sites_sim, args: ['--runs', '5000'], suite: ['unit', 'sim'], timeout: 300)
test('sites-sim-100000', sites_sim, args: ['--runs', '100000'], suite: 'sim', timeout: 600)
foreach fault : ['no-hold', 'early-start', 'take-back', 'no-gate', 'no-pause', 'by-date', 'any-serial',
                 'any-generation', 'no-tombstone', 'no-withdrawal', 'old-plan', 'newest-gift', 'late-restore',
                 'no-start', 'old-runs', 'unpublished', 'boot-runs']
  test('sites-sim-' + fault, sites_sim, args: ['--fault', fault, '--runs', '1000000'], suite: 'sim',
    timeout: 600)
endforeach
