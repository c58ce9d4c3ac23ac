"""The modules of `bench/ceiling`."""
