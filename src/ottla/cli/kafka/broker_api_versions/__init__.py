"""Ottla's version of `kafka-broker-api-versions.sh`."""
