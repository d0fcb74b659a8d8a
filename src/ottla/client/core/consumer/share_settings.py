"""Share consumer settings."""

from dataclasses import dataclass
from typing import Literal

from ottla.client.core.progress_watch import STALL_TIMEOUT_MS
from ottla.client.core.settings import ClientSettings


@dataclass(frozen=True, kw_only=True, eq=False, repr=False)
class ShareConsumerSettings(ClientSettings):
    """The settings that a share consumer accepts, in addition to the common client settings."""

    group_id: str
    """The name of the share group. Several consumers in the group can read the same partition at the same
    time."""
    max_poll_records: int = 500
    """How many records to fetch at once. Until they are acknowledged, other consumers can't read them."""
    stall_timeout_ms: int = STALL_TIMEOUT_MS
    """The consumer is reported as not ready if it has pending records but finishes none for this long."""
    application_server: str | None = None
    """The address on which the consumer serves `/ready`, `/health` and `/metrics`, such as
    `localhost:8080`."""
    share_acquire_mode: Literal["batch_optimized", "record_limit"] = "batch_optimized"
    """With `record_limit`, a fetch never returns more than `max_poll_records`, even if this splits a batch.
    """
    fetch_min_bytes: int = 1
    """How many bytes the broker waits for, up to `fetch_max_wait_ms`."""
    fetch_max_bytes: int = 52_428_800
    """The maximum size of a fetch response in bytes. It is only exceeded if a single batch is larger."""
    fetch_max_wait_ms: int = 500
    """How long the broker may wait for new records."""
    client_rack: str = ""
    """This client's rack or zone, as in `broker.rack`."""

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.stall_timeout_ms < 1:
            raise ValueError("stall_timeout_ms must be at least 1.")
