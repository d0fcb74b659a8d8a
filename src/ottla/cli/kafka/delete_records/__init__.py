"""Ottla's version of `kafka-delete-records.sh`."""
