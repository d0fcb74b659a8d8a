"""Ottla's version of `kafka-groups.sh`."""
