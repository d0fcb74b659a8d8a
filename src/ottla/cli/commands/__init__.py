"""Ottla's own commands, one file each."""
