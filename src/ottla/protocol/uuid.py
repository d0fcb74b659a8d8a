"""Kafka's 16-byte ids (`org.apache.kafka.common.Uuid`).

They identify topics, directories, incarnations and clusters. Their string form is 22 characters of unpadded
base64url.
"""

from base64 import urlsafe_b64decode, urlsafe_b64encode
from typing import NewType

Uuid = NewType("Uuid", bytes)

ZERO = Uuid(bytes(16))
"""The null id. As a directory id, it means that the broker does not report directories yet."""
METADATA_TOPIC_ID = Uuid(bytes(15) + b"\x01")
UNASSIGNED_DIRECTORY = Uuid(bytes(15) + b"\x01")
"""The directory id of a replica that the broker hasn't placed in a directory yet."""
LOST_DIRECTORY = Uuid(bytes(15) + b"\x02")
"""The directory id of a replica whose directory has failed."""
RESTORED_ID_PREFIX = "restored"


def format_uuid(uuid: bytes) -> str:
    """Format an id as a 22-character string."""
    assert len(uuid) == 16, "an id has 16 bytes"
    return urlsafe_b64encode(uuid)[:22].decode()


def parse_uuid(text: str) -> Uuid:
    """Parse an id from a string. Raises ValueError."""
    if len(text) > 24:
        raise ValueError(f"Input string with prefix `{text[:24]}` is too long to be decoded as a base64 UUID")
    raw = urlsafe_b64decode(text + "=" * (-len(text) % 4))
    if len(raw) != 16:
        raise ValueError(
            f"Input string `{text}` decoded as {len(raw)} bytes, which is not equal to the expected 16 bytes "
            "of a base64-encoded UUID"
        )
    return Uuid(raw)


def is_reserved(uuid: bytes) -> bool:
    """Return whether the id is one of the first hundred, which are never generated."""
    return uuid[:8] == bytes(8) and int.from_bytes(uuid[8:], "big") < 100


def is_restored(cluster_id: str | None) -> bool:
    """Return whether a cluster was restored from a backup."""
    return cluster_id is not None and cluster_id.startswith(RESTORED_ID_PREFIX)
