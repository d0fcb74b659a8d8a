"""Ottla's version of `kafka-topics.sh`."""
