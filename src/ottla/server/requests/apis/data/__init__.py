"""APIs that append, read and delete records, and find offsets."""
