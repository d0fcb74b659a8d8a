"""Ottla's stand-in for `kafka-jmx.sh`."""
