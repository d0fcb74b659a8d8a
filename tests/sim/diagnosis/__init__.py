"""Checks what `ottla status` reports against the true state of a simulated cluster."""
