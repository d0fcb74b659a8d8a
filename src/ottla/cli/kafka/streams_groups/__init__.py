"""Ottla's version of `kafka-streams-groups.sh`."""
