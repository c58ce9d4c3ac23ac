"""The modules of `bench/metadata_throughput.py` and `bench/metadata_concurrency.py`."""
