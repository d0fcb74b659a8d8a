"""Ottla's version of `kafka-verifiable-share-consumer.sh`."""
