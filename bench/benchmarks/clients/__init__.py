"""Real clients as load generators. Their programs are in `producers`."""
