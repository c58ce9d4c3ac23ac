"""The modules of `bench/zones`."""
