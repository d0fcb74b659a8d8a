"""Ottla's version of `kafka-log-dirs.sh`."""
