"""Ottla's version of `connect-distributed.sh`."""
