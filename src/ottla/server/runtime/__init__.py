"""Drives the pure cores: applies their effects, and does all I/O. Makes no decisions itself."""
