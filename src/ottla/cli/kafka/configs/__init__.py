"""Ottla's version of `kafka-configs.sh`."""
