"""The modules of `bench/shared`."""
