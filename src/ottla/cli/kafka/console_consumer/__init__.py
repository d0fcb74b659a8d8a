"""Ottla's version of `kafka-console-consumer.sh`."""
