"""Ottla's version of `kafka-leader-election.sh`."""
