"""Kafka's vocabulary: ids, error codes, messages (`wire/`) and record batches (`records/`)."""
