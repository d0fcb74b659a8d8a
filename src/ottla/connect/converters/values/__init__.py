"""Helpers that give Connect values Java's semantics, shared by converters and transformations."""
