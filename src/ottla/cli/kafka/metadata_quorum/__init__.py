"""Ottla's version of `kafka-metadata-quorum.sh`."""
