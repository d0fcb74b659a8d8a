"""Ottla's version of `kafka-verifiable-consumer.sh`."""
