"""The core of a schema registry: one folder for each format, and `subjects/` for versions and their rules."""
