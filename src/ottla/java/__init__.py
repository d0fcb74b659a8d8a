"""Reimplements Java's formats and hash codes where they affect Kafka's observable behaviour."""
