"""Ottla's version of `kafka-acls.sh`."""
