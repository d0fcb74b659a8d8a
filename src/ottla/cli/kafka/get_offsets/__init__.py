"""Ottla's version of `kafka-get-offsets.sh`."""
