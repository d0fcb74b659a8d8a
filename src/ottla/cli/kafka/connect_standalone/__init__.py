"""Ottla's version of `connect-standalone.sh`."""
