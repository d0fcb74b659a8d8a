"""Ottla's version of `kafka-producer-perf-test.sh`."""
