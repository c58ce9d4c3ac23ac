"""The modules of `bench/services`."""
