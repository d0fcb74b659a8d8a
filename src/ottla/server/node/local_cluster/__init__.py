"""Runs a development cluster on this machine, for `ottla start --nodes`."""
