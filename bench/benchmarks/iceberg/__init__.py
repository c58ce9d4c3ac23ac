"""The modules of `bench/iceberg`."""
