"""Ottla's version of `kafka-transactions.sh`."""
