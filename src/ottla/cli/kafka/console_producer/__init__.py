"""Ottla's version of `kafka-console-producer.sh`."""
