"""Opens the object store at a URL."""

from collections.abc import Mapping
from pathlib import Path
from urllib.parse import unquote

from ottla.extras import install_advice
from ottla.host.object_stores.directory import DirectoryObjects
from ottla.host.ports import ObjectStore, StoreUnavailable


def store_from_url(
    url: str, s3_options: Mapping[str, str] | None = None, *, is_private: bool = False, creates: bool = False
) -> ObjectStore:
    """Return the store for a path, `file:///PATH` or `s3://BUCKET/PREFIX`. Raises StoreUnavailable.

    Args:
        s3_options: Options for obstore, which override the `AWS_*` variables.
        is_private: Whether files in a directory store should be readable only by their owner.
        creates: Whether to create the directory if it is missing.
    """
    match url.split("://", 1):
        case [path] if path:
            return DirectoryObjects(Path(path), is_private=is_private, creates=creates)
        case ["file", path]:
            return DirectoryObjects(Path(unquote(path)), is_private=is_private, creates=creates)
        case ["s3", location] if "@" not in location:
            try:
                from ottla.host.object_stores.s3 import open_bucket
            except ModuleNotFoundError:
                raise StoreUnavailable(f"S3 requires the obstore package. {install_advice('s3')}") from None
            return open_bucket(url, s3_options or {})
    raise StoreUnavailable("A store URL must be a directory or s3://BUCKET/PREFIX.")
