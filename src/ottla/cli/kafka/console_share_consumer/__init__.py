"""Ottla's version of `kafka-console-share-consumer.sh`."""
