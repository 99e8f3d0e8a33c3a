# No implicit include directories: <yaml.h> is libyaml's, not the one here.
conf_lib = static_library('conf', 'agent.c', 'console.c', 'schema.c', 'yaml.c',
  'installer/answers.c', 'installer/medium.c', 'installer/spelling.c',
  include_directories: root_inc, implicit_include_directories: false,
  dependencies: [wire, yaml])
conf = declare_dependency(link_with: conf_lib, dependencies: wire)
if build_console
  install_data('completions/gantry.bash', rename: 'gantry',
    install_dir: get_option('datadir') / 'bash-completion/completions')
  install_data('completions/_gantry',
    install_dir: get_option('datadir') / 'zsh/vendor-completions')
endif

examples = get_option('datadir') / 'doc/gantry/examples'
if build_console
  install_data('clusters.yaml', 'config.yaml', 'installer/answers.yaml', install_dir: examples)
endif
if build_agent
  install_data('images.yaml', install_dir: get_option('datadir') / 'gantry')
  # As `meson install` may be run again over what an administrator has changed,
  # files below /etc are put there by a script that keeps those.
  sysconfdir = get_option('prefix') / get_option('sysconfdir')
  foreach file : [['gantryd.yaml', 'gantry/gantryd.yaml'],
                  ['pam_gantry', 'pam.d/gantry'],
                  ['profile_gantry.sh', 'profile.d/gantry.sh'],
                  ['sshd_gantry.conf', 'ssh/sshd_config.d/gantry.conf'],
                  # For a file in /usr/lib/sysctl.d, dpkg has all settings applied again. That would
                  # undo what other programs have set since the boot, such as forwarding.
                  ['sysctl.conf', 'sysctl.d/00-gantry.conf']]
    meson.add_install_script('install-etc.sh', meson.current_source_dir() / file[0],
      sysconfdir / file[1])
  endforeach
  # What libvirt and LXC run before a guest starts. AppArmor lets libvirt run what is in its own
  # directory.
  before_start = get_option('prefix') / 'lib/gantry/before-start'
  configure_file(input: 'before-start', output: 'before-start', format: 'meson',
    configuration: {'bindir': get_option('prefix') / get_option('bindir')},
    install_dir: get_option('prefix') / 'lib/gantry', install_mode: 'rwxr-xr-x')
  meson.add_install_script('install-etc.sh', meson.current_build_dir() / 'before-start',
    sysconfdir / 'libvirt/hooks/qemu.d/gantry')
  configure_file(input: 'bridge-vlans', output: 'bridge-vlans', format: 'meson',
    configuration: {'bindir': get_option('prefix') / get_option('bindir')})
  meson.add_install_script('install-etc.sh', meson.current_build_dir() / 'bridge-vlans',
    sysconfdir / 'network/if-pre-up.d/gantry')
  configure_file(input: 'lxc.conf', output: 'gantry.conf', format: 'meson',
    configuration: {'hook': before_start},
    install_dir: get_option('datadir') / 'lxc/config/common.conf.d')
  # Debian 12, which has LXC 5, has an AppArmor that cannot parse these rules.
  if dependency('lxc').version().version_compare('>=6')
    configure_file(input: 'lxc-systemd.conf', output: 'gantry-systemd.conf', format: 'meson',
      configuration: {'hook': get_option('prefix') / 'lib/gantry/lxc-systemd-hook'},
      install_dir: get_option('datadir') / 'lxc/config/common.conf.d')
    install_data('lxc-systemd-userns.conf', rename: 'gantry-systemd.conf',
      install_dir: get_option('datadir') / 'lxc/config/userns.conf.d')
    install_data('lxc-systemd-hook', install_dir: get_option('prefix') / 'lib/gantry',
      install_mode: 'rwxr-xr-x')
  endif
  install_data('vz-directory', install_dir: get_option('prefix') / 'lib/gantry',
    install_mode: 'rwxr-xr-x')
  install_data('gantry-no-keyctl.seccomp', install_dir: get_option('datadir') / 'lxc/config')
  install_data('gantry.sysusers', rename: 'gantry.conf',
    install_dir: get_option('prefix') / 'lib/sysusers.d')
  foreach unit : ['gantryd.service', 'gantry-api.service', 'gantry-firewall.service',
                  'gantry-host.service', 'gantry-keeper.service',
                  'gantry-launcher.service', 'gantry-leave.service',
                  'gantry-network.service', 'gantry-pvefs.service', 'gantry-vnets.service']
    configure_file(input: unit, output: unit, format: 'meson',
      configuration: {'bindir': get_option('prefix') / get_option('bindir')},
      install_dir: get_option('prefix') / 'lib/systemd/system')
  endforeach
  foreach socket : ['libvirtd-ro', 'virtqemud-ro', 'virtproxyd-ro']
    install_data('drop-ins/libvirt-ro-socket.conf', rename: 'gantry.conf',
      install_dir: get_option('prefix') / 'lib/systemd/system' / socket + '.socket.d')
  endforeach
  ceph_mgr = get_option('prefix') / 'lib/gantry/ceph-mgr'
  install_data('ceph-mgr/bcrypt.py', install_dir: ceph_mgr)
  configure_file(input: 'ceph-mgr/gantry.conf', output: 'ceph-mgr.conf', format: 'meson',
    configuration: {'directory': ceph_mgr})
  install_data(meson.current_build_dir() / 'ceph-mgr.conf', rename: 'gantry.conf',
    install_dir: get_option('prefix') / 'lib/systemd/system/ceph-mgr@.service.d')
  install_data('guest-volumes.rules', rename: '61-gantry-guest-volumes.rules',
    install_dir: get_option('prefix') / 'lib/udev/rules.d')
  install_data('gantry.preset', rename: '60-gantry.preset',
    install_dir: get_option('prefix') / 'lib/systemd/system-preset')
  install_data('drop-ins/lxc-net.conf', rename: 'gantry.conf',
    install_dir: get_option('prefix') / 'lib/systemd/system/lxc-net.service.d')
  # Nothing enables these units: the installation medium boots into the target.
  install_data('installer/installer-screen', install_dir: get_option('prefix') / 'lib/gantry',
    install_mode: 'rwxr-xr-x')
  foreach unit : ['gantry-installer.target', 'gantry-installer.service',
                  'gantry-installer-screen@.service', 'gantry-first-boot.service']
    configure_file(input: 'installer' / unit, output: unit, format: 'meson',
      configuration: {'bindir': get_option('prefix') / get_option('bindir'),
                      'screen': get_option('prefix') / 'lib/gantry/installer-screen'},
      install_dir: get_option('prefix') / 'lib/systemd/system')
  endforeach
  # The machine's own screen, where a person may stand in front of it: its first console, and the
  # first serial line.
  own_screen = get_option('prefix') / 'lib/gantry/own-screen'
  install_data('own-screen', install_dir: get_option('prefix') / 'lib/gantry',
    install_mode: 'rwxr-xr-x')
  foreach getty : ['getty@tty1', 'serial-getty@ttyS0']
    configure_file(input: 'drop-ins/own-screen.conf', output: getty + '.conf', format: 'meson',
      configuration: {'ownscreen': own_screen})
    install_data(meson.current_build_dir() / getty + '.conf', rename: 'gantry.conf',
      install_dir: get_option('prefix') / 'lib/systemd/system' / getty + '.service.d')
  endforeach
endif
