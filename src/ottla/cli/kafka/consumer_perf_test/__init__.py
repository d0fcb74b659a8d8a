"""Ottla's version of `kafka-consumer-perf-test.sh`."""
