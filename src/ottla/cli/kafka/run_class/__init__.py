"""Ottla's version of `kafka-run-class.sh`."""
