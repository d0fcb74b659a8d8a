"""The storage format for backups, which is described in docs/server/file-formats.md."""
