"""What clients and nodes share: ids, error codes, messages (`wire/`) and record batches (`records/`)."""
