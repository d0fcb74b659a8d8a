"""Judges the statements of `ottla status` against the true state of a simulated cluster."""
