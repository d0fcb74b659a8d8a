"""Object stores for tiered storage and backups, backed by a directory or an S3 bucket."""
