"""Nodes with limited disks and memory, for `bench/compare` and the other commands that need `mkfs.xfs`."""
