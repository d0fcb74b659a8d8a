"""Ottla's version of `kafka-storage.sh`."""
