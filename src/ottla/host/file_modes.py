"""The permissions of what Ottla creates on a disk."""

from typing import Final

DATA_DIRECTORY_MODE: Final = 0o770
"""Closes a new directory for records to other accounts. Kubernetes' `fsGroup` needs the group's rights."""
