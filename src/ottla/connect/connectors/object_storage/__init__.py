"""The sink for S3 and for folders."""
