"""The settings of a Streams application."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, fields
from datetime import timedelta
from inspect import iscoroutinefunction
from typing import Any, Final, Literal, get_args

from ottla.client.configuring.arguments import check_ranges
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.client.core.failure_policy import ErrorClasses, FailurePolicy, OutageErrors, resolve_retry_delays
from ottla.client.core.producer.settings import Compression, ProducerSettings
from ottla.client.core.progress_watch import STALL_TIMEOUT_MS
from ottla.client.core.settings import ClientSettings, check_choice, read_address
from ottla.streams.group.restore_progress import RestoreProgress
from ottla.streams.topology.failures import ErrorHandler
from ottla.streams.topology.graph import VALID_NAME

ProcessingGuarantee = Literal["exactly_once_v2", "at_least_once"]

StateDatabase = Literal["lmdb", "rocksdb", "memory"]

Optimization = Literal["none", "reuse.ktable.source.topics", "all"]

OffsetReset = Literal["earliest", "latest"] | timedelta

_PRODUCER_SETTING_NAMES: Final = (
    "compression_type",
    "compression_gzip_level",
    "compression_lz4_level",
    "compression_zstd_level",
    "linger_ms",
    "batch_size",
    "max_request_size",
    "buffer_memory",
    "max_block_ms",
    "delivery_timeout_ms",
    "transaction_timeout_ms",
)
_CONSUMER_SETTING_NAMES: Final = (
    "fetch_min_bytes",
    "fetch_max_wait_ms",
    "fetch_max_bytes",
    "max_partition_fetch_bytes",
    "client_rack",
)


class UnusableSetting(ValueError):
    """A configured directory or address can't be used, for example because it is already in use."""


@dataclass(frozen=True, kw_only=True, eq=False, repr=False)
class StreamsSettings(ClientSettings):
    """An application's settings, which extend the common client settings with Kafka Streams options."""

    processing_guarantee: ProcessingGuarantee = "exactly_once_v2"
    """With `at_least_once`, consumers see results immediately, but may see duplicates after a failure."""
    commit_interval_ms: int = 100
    """How long a transaction accepts new records. Consumers see the results once it commits."""
    dead_letter_topic: str | None = None
    """Topic for records that can't be decoded or processed, or whose results can't be written.

    The equivalent Kafka property is `errors.dead.letter.queue.topic.name`.
    """
    error_handler: ErrorHandler | None = None
    """Decides whether to skip a failed record. By default, it is skipped if a dead-letter topic is set."""
    retry_delays_ms: Sequence[int] | None = None
    """The delay before each retry of a failed record. The record's whole task is blocked while it waits.

    This setting is required if you set `dead_letter_topic` or `error_handler`. Use `[]` for pure computation,
    or `[100, 1000, 10000]` if steps call other systems. Without a dead-letter topic or an error handler, the
    default is `[100, 1000, 10000]`.
    """
    outage_errors: OutageErrors = ()
    """Exception classes to treat as outages, in addition to connection errors. Alternatively, pass a function
    that classifies errors, which replaces the check for connection errors.

    During an outage, a task waits indefinitely and never skips a record.
    """
    permanent_errors: ErrorClasses = ()
    """Exception classes that are not retried, unless the exception carries HTTP status 429, 502 or 503."""
    handler_timeout_ms: int | None = None
    """The time limit for each call to a step function. Default: `max_poll_interval_ms`.

    An asynchronous call that times out is cancelled and counts as a failed attempt. A plain function can't be
    cancelled, so the application fails its liveness check until the function returns.
    """
    stall_timeout_ms: int = STALL_TIMEOUT_MS
    """The application is reported as not ready if a partition has pending records but completes none for this
    long."""
    max_task_idle_ms: int = 0
    """With 0, a task waits for any input that may still deliver older records, even upstream of a
    repartition.

    With -1, a task processes whatever it has already fetched. Results are then never delayed, but windows and
    joins can drop records as late whenever the application falls behind.
    """
    topology_optimization: Optimization = "none"
    """With `reuse.ktable.source.topics`, `app.table` doesn't write a changelog, so its topic must retain
    every key.

    With `all`, steps on the same stream also share a repartition topic, and an inner self-join uses a single
    store.
    """
    statestore_cache_max_bytes: int = 0
    """The record cache size per process (KIP-63). With 0, later steps see every table update.

    With a cache, later steps see only the last update to each key per commit, so a filter can miss an
    intermediate value. The process's tasks share this memory equally. Queries and joins always read the
    current values. `TopologyTestDriver` commits after each record, so it doesn't show the cache's effect.
    """
    state_store: StateDatabase = "lmdb"
    """Where table state is stored. In-memory state is restored from the changelogs on every startup."""
    state_dir: str | None = None
    """The directory for on-disk state, which is not encrypted. Default: under
    `~/.local/state/ottla/streams`."""
    state_cleanup_delay_ms: int = 600_000
    """How long a task's state stays on disk after the task has moved to another program."""
    state_cleanup_dir_max_age_ms: int | None = None
    """On startup, state that has been unused for this long is deleted and restored again (KIP-1259)."""
    restore_listener: Callable[[RestoreProgress], object] | None = None
    """Called when a task starts restoring its state, every second during the restore, and at the end."""
    group_instance_id: str | None = None
    """A stable name for this process, so that it gets its partitions back after a restart (KIP-345)."""
    application_server: str | None = None
    """Address at which this process serves interactive queries, such as `localhost:8080`."""
    application_server_keystore_location: str | None = None
    """The file containing the key and certificate for serving queries over HTTPS. Default:
    `ssl_keystore_location`."""
    application_server_keystore_password: str | None = None
    """Password for `application_server_keystore_location`, or for the private key in that file."""
    application_server_subjects: str = ""
    """Additional certificate subjects that may query all tables over mutual TLS, such as `CN=ana;CN=ben`."""
    application_server_behind_proxy: bool = False
    """Whether a proxy protects the query endpoint.

    If so, the endpoint doesn't need a certificate, even if the cluster is secured.
    """
    replication_factor: int = -1
    """The replication factor for topics that the application creates.

    With -1, the cluster's default applies.
    """
    transaction_timeout_ms: int = 10_000
    """How long a transaction may be open. After a crash, other processes wait up to this long."""
    max_poll_records: int = 1_000
    """The maximum number of records that a process takes from its consumer at once. This doesn't affect the
    results."""
    max_poll_interval_ms: int = 300_000
    """The time limit for processing the records from one poll.

    If a process exceeds it, its partitions are reassigned to other processes.
    """
    auto_offset_reset: OffsetReset | None = None
    """Where a stream starts reading a partition that has no committed offset. Tables always read from the
    beginning.

    By default, a stream starts at the first record, and the application stops if an input's next record has
    been deleted. With any explicit value, it continues with the oldest record instead. `latest` reads only
    new records. `timedelta(hours=1)` starts with the records from the last hour.
    """
    compression_type: Compression = ProducerSettings.compression_type
    """The compression codec for results, changelogs and repartition topics."""
    compression_gzip_level: int = ProducerSettings.compression_gzip_level
    """The gzip level, from 1 (fastest) to 9 (smallest output). -1 selects gzip's default, which is 6."""
    compression_lz4_level: int = ProducerSettings.compression_lz4_level
    """The LZ4 level, from 1 to 17. Level 9 is the fastest; all others compress better but take longer."""
    compression_zstd_level: int = ProducerSettings.compression_zstd_level
    """The zstd level, from -131072 (fastest) to 22 (smallest output)."""
    linger_ms: int = ProducerSettings.linger_ms
    """How long an incomplete batch of results waits for more records. A commit sends the batch
    immediately."""
    batch_size: int = ProducerSettings.batch_size
    """Size in bytes at which a batch of results is sent without waiting for `linger_ms`."""
    max_request_size: int = ProducerSettings.max_request_size
    """Maximum size of a result or a stored value in bytes. New internal topics accept this size too."""
    buffer_memory: int = ProducerSettings.buffer_memory
    """The maximum total size in bytes of results waiting to be sent. Tasks block while the buffer is full."""
    max_block_ms: int = ProducerSettings.max_block_ms
    """How long tasks may wait for buffer space, or for topic metadata."""
    delivery_timeout_ms: int = ProducerSettings.delivery_timeout_ms
    """The total time allowed for writing a result, including retries."""
    fetch_min_bytes: int = ConsumerSettings.fetch_min_bytes
    """The minimum size of a fetch response. The broker waits up to `fetch_max_wait_ms` for this much data."""
    fetch_max_wait_ms: int = ConsumerSettings.fetch_max_wait_ms
    """How long the broker may wait for `fetch_min_bytes`."""
    fetch_max_bytes: int = ConsumerSettings.fetch_max_bytes
    """The maximum size of a fetch response in bytes. It is exceeded only if a single batch is larger."""
    max_partition_fetch_bytes: int = ConsumerSettings.max_partition_fetch_bytes
    """The maximum number of bytes per partition in a fetch response. It is exceeded only if a single batch is
    larger."""
    client_rack: str = ConsumerSettings.client_rack
    """This process's rack or zone, like `broker.rack`. Setting it lets the process read from a nearby
    replica."""

    def __post_init__(self) -> None:
        super().__post_init__()
        check_choice("processing_guarantee", self.processing_guarantee, get_args(ProcessingGuarantee))
        check_choice("state_store", self.state_store, get_args(StateDatabase))
        check_choice("topology_optimization", self.topology_optimization, get_args(Optimization))
        check_choice("compression_type", self.compression_type, get_args(Compression))

        if not isinstance(self.auto_offset_reset, timedelta | None):
            check_choice("auto_offset_reset", self.auto_offset_reset, ("earliest", "latest"))

        for name in ("error_handler", "restore_listener"):
            if iscoroutinefunction(getattr(self, name)):
                raise TypeError(f"{name} is an `async def`, which is never awaited. Pass a plain function.")
        if self.state_dir is not None and self.state_store == "memory":
            raise ValueError("In-memory state does not use a directory. Remove state_dir or state_store.")
        topic = self.dead_letter_topic
        if topic is not None and not VALID_NAME.fullmatch(topic):
            raise ValueError(
                "dead_letter_topic must be a topic name: a string of letters, digits, '.', '_' and '-'."
            )

        self._check_numbers()
        _ = self.addresses, self.endpoint, self.failure_policy  # evaluated only to validate them

    def _check_numbers(self) -> None:
        check_ranges(retry_delays_ms=self.retry_delays_ms)
        if self.max_poll_interval_ms <= self.commit_interval_ms:
            raise ValueError("max_poll_interval_ms must be longer than commit_interval_ms.")

        for name in ("max_poll_records", "handler_timeout_ms", "stall_timeout_ms"):
            if (number := getattr(self, name)) is not None and number < 1:
                raise ValueError(f"{name} must be at least 1, not {number}.")

        if self.max_task_idle_ms not in (0, -1):
            raise ValueError(
                f"max_task_idle_ms must be 0 or -1, not {self.max_task_idle_ms}. To wait for records that "
                "are written late, give the window or the join a grace period."
            )
        if self.statestore_cache_max_bytes < 0:
            raise ValueError("statestore_cache_max_bytes must be a number of bytes, or 0 for no cache.")
        if self.replication_factor < 1 and self.replication_factor != -1:
            raise ValueError("replication_factor must be at least 1, or -1 for the cluster default.")

    @property
    def is_exactly_once(self) -> bool:
        return self.processing_guarantee == "exactly_once_v2"

    @property
    def failure_policy(self) -> FailurePolicy:
        delays_ms = resolve_retry_delays(self.retry_delays_ms, can_skip_records=self.can_skip_records)
        return FailurePolicy(delays_ms, self.outage_errors, self.permanent_errors)

    @property
    def call_timeout_ms(self) -> int:
        return self.handler_timeout_ms or self.max_poll_interval_ms

    @property
    def can_skip_records(self) -> bool:
        return self.error_handler is not None or self.dead_letter_topic is not None

    @property
    def client_settings(self) -> dict[str, Any]:
        """The settings that all of the application's clients share."""
        return {field.name: getattr(self, field.name) for field in fields(ClientSettings)}

    @property
    def producer_settings(self) -> dict[str, Any]:
        return self.client_settings | {name: getattr(self, name) for name in _PRODUCER_SETTING_NAMES}

    @property
    def consumer_settings(self) -> dict[str, Any]:
        return self.client_settings | {name: getattr(self, name) for name in _CONSUMER_SETTING_NAMES}

    @property
    def endpoint(self) -> tuple[str, int] | None:
        """The host and port in `application_server`. Raises ValueError if the address is invalid."""
        if self.application_server is None:
            return None
        return read_address("application_server", self.application_server, "localhost:8080")
