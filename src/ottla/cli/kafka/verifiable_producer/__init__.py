"""Ottla's version of `kafka-verifiable-producer.sh`."""
