# Files that go into the image, as C strings.
texts = {}
foreach name : ['await-medium', 'grub.cfg']
  text = import('fs').read(name).replace('\\', '\\\\').replace('"', '\\"').replace('\n', '\\n')
  texts += {'IMAGE_' + name.underscorify().to_upper(): '"' + text + '"'}
endforeach
configure_file(output: 'texts.h', configuration: texts)

command_sources += files(
  'build.c',
  'iso.c',
  'system.c',
  'workspace.c',
)

# For dir_tree_remove(): a build without the agent has no storage library.
tree_folder = meson.project_source_root() / 'backend/storage/tree'
command_sources += files(tree_folder / 'tree.c', tree_folder / 'nested.c', tree_folder / 'subvolume.c')
