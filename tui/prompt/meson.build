# A part of the command line's library.
command_sources = files('ask.c')
