"""Ottla's version of `kafka-consumer-groups.sh`."""
