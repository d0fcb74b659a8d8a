"""Ottla's version of `kafka-e2e-latency.sh`."""
