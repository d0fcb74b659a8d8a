"""Ottla's version of `kafka-delegation-tokens.sh`."""
