"""Producer settings."""

from dataclasses import dataclass
from typing import Literal

from ottla.client.core.settings import ClientSettings, check_choice
from ottla.protocol.records.compression import Codec

Compression = Literal["none", "gzip", "snappy", "lz4", "zstd"]


@dataclass(frozen=True, kw_only=True, eq=False, repr=False)
class ProducerSettings(ClientSettings):
    """The settings that a producer accepts, in addition to the common client settings."""

    acks: Literal["all", -1, 0, 1] = "all"
    """Which replicas must have a record before it counts as written.

    `all` (or -1) waits for all in-sync replicas, and 1 waits only for the leader. With 0, the client doesn't
    wait for a response, so it can't detect lost records.
    """
    enable_idempotence: bool | None = None
    """Write each record exactly once and in order, even after retries. Requires `acks="all"` and `retries`
    above 0.

    Enabled by default if those two settings allow it.
    """
    linger_ms: int = 5
    """How long a partly filled batch waits for more records before it is sent.

    A batch that contains a record from `send` is sent immediately.
    """
    batch_size: int = 16_384
    """Size in bytes at which a batch is sent without waiting for `linger_ms`.

    A batch can grow beyond this size while the partition's previous batch is in flight.
    """
    buffer_memory: int = 33_554_432
    """The maximum total size of unwritten records, in bytes. `enqueue` and `send` wait while the buffer is
    full."""
    max_block_ms: int = 60_000
    """How long `enqueue` and `send` may wait for buffer space, or for topic metadata."""
    max_request_size: int = 1_048_576
    """The maximum size of a request in bytes, which also limits the size of a single record."""
    compression_type: Compression = "none"
    """The compression codec for batches. Larger batches compress better."""
    compression_gzip_level: int = -1
    """The gzip level, from 1 (fastest) to 9 (smallest output). -1 selects gzip's default, which is 6."""
    compression_lz4_level: int = 9
    """The LZ4 level, from 1 to 17. Level 9 is the fastest; all others compress better but take longer."""
    compression_zstd_level: int = 3
    """The zstd level, from -131072 (fastest) to 22 (smallest output)."""
    delivery_timeout_ms: int = 120_000
    """The total time allowed for writing a record, including retries, before the record fails.

    The timer starts when the record enters the buffer. A record that fails in flight may still have been
    written.
    """
    retries: int = 2_147_483_647
    """How many times to retry a failed batch. Usually `delivery_timeout_ms` expires first."""
    transactional_id: str | None = None
    """A unique name for this producer. Setting it enables transactions.

    When a producer starts, it fences any older producer with the same name, and aborts that producer's open
    transaction.
    """
    transaction_timeout_ms: int = 60_000
    """The coordinator aborts transactions that stay open for longer than this."""
    enable_tracing: bool = False
    """Create an OpenTelemetry span for each record, and propagate its context in the record's headers."""

    def __post_init__(self) -> None:
        super().__post_init__()
        check_choice("acks", self.acks, ("all", -1, 0, 1))
        check_choice("enable_idempotence", self.enable_idempotence, (True, False, None))
        check_choice("compression_type", self.compression_type, [codec.name.lower() for codec in Codec])
        if self.transactional_id is not None and not self.is_idempotent:
            raise ValueError("transactional_id requires enable_idempotence=True and acks='all'.")
        if self.enable_idempotence and not self.is_idempotent:
            raise ValueError("enable_idempotence=True requires acks='all' and retries above 0.")

    @property
    def required_acks(self) -> int:
        """`acks` as a number."""
        return -1 if self.acks == "all" else self.acks

    @property
    def is_idempotent(self) -> bool:
        return self.enable_idempotence is not False and self.required_acks == -1 and self.retries > 0

    @property
    def codec(self) -> Codec:
        return Codec[self.compression_type.upper()]

    @property
    def compression_level(self) -> int | None:
        """The compression level for the chosen codec, or None if the codec doesn't have levels."""
        level: int | None = getattr(self, f"compression_{self.compression_type}_level", None)
        return level
