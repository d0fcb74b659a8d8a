"""Finds the store that a URL names."""

from pathlib import Path
from urllib.parse import unquote

from ottla.backup.errors import BackupError
from ottla.backup.repository.directory_store import DirectoryStore
from ottla.backup.repository.store import Store
from ottla.extras import install_command


def store_at(url: str) -> Store:
    """Return the store for a path, `file:///PATH` or `s3://BUCKET/PREFIX`. Raises BackupError."""
    match url.split("://", 1):
        case [path] if path:
            return DirectoryStore(Path(path))
        case ["file", path]:
            return DirectoryStore(Path(unquote(path)))
        case ["s3", location] if "@" not in location:
            try:
                from ottla.backup.repository.s3_store import S3Store
            except ModuleNotFoundError:
                raise BackupError(f"S3 needs the package obstore. Run: {install_command('s3')}") from None
            return S3Store(url)
    raise BackupError("The URL of a backup is a directory, or s3://BUCKET/PREFIX.")
