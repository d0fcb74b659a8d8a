"""Ottla's version of `kafka-server-start.sh`."""
