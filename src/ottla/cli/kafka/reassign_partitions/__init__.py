"""Ottla's version of `kafka-reassign-partitions.sh`."""
