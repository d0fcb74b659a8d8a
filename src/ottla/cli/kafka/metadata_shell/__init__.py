"""Ottla's version of `kafka-metadata-shell.sh`."""
