"""Ottla's version of `kafka-streams-application-reset.sh`."""
