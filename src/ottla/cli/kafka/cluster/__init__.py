"""Ottla's version of `kafka-cluster.sh`."""
