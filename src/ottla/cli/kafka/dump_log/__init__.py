"""Ottla's version of `kafka-dump-log.sh`."""
