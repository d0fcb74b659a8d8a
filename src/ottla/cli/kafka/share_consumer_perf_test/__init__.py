"""Ottla's version of `kafka-share-consumer-perf-test.sh`."""
