"""Nodes with limited disks and memory, for `bench/compare`, `bench/shared` and `bench/syncs`."""
