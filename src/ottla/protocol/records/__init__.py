"""Record batches: reading, validating, building and compressing them. Control batches."""
