"""The modules of `bench/aged_restore.py`."""
