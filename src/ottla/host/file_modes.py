"""Permissions for the files and directories that Ottla creates."""

from typing import Final

DATA_DIRECTORY_MODE: Final = 0o770
"""Keeps other users out of new data directories. The group keeps its access, because Kubernetes' `fsGroup`
relies on it."""
