"""Base classes and helpers shared by several transformations."""
