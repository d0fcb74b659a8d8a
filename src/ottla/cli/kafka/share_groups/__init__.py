"""Ottla's version of `kafka-share-groups.sh`."""
