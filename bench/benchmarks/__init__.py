"""The modules of the commands in `bench/`. A subpackage has the name of its command, unless several commands share it."""
