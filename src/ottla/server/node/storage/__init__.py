"""Formatting of log directories: `meta.properties`, bootstrap records and the logic of `kafka-storage`."""
