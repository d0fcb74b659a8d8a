"""Ottla's version of `kafka-server-stop.sh`."""
