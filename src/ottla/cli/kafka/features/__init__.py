"""Ottla's version of `kafka-features.sh`."""
