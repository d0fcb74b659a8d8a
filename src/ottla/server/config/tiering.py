"""Reads the tiered storage settings: Kafka's, those for Aiven's plug-in, and Ottla's own store URL."""

from collections.abc import Mapping
from typing import Final, NamedTuple, cast

from ottla.config.config_exception import ConfigException, invalid
from ottla.config.value_types import parse_type
from ottla.server.config.broker_values import BrokerValues

URL: Final = "ottla.remote.log.storage.url"
_PLUGIN: Final = "io.aiven.kafka.tieredstorage"
_STORE: Final = "rsm.config."
_BACKEND: Final = f"{_STORE}storage.backend.class"
_ENCRYPTION: Final = f"{_STORE}encryption."
_TOPIC: Final = "rlmm.config.remote.log.metadata.topic."
_CHUNK_BYTES: Final = 1024 * 1024
_CHUNK_BYTES_MAX: Final = 32 * 1024 * 1024
_S3_OPTIONS: Final = {
    f"{_STORE}storage.s3.region": "region",
    f"{_STORE}storage.s3.endpoint.url": "endpoint",
    f"{_STORE}storage.aws.access.key.id": "access_key_id",
    f"{_STORE}storage.aws.secret.access.key": "secret_access_key",
    f"{_STORE}storage.aws.session.token": "session_token",
}
_NO_CREDENTIALS: Final = "Use the AWS_* environment variables, or rsm.config.storage.aws.access.key.id."
_ONLY_DEFAULT: Final = {
    f"{_STORE}compression.enabled": ("false", "Compress in the producers, or set compression.type."),
    f"{_STORE}segment.format": ("kafka", "Ottla stores only Kafka's segments."),
    f"{_STORE}storage.aws.certificate.check.enabled": ("true", "Point SSL_CERT_FILE at your CA certificate."),
    f"{_STORE}storage.aws.credentials.file": ("", _NO_CREDENTIALS),
    f"{_STORE}storage.aws.credentials.provider.class": (
        "software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider",
        _NO_CREDENTIALS,
    ),
}
"""Settings that must keep their default value.

Changing them would affect the stored objects or the credentials. Each setting maps to its default value and a
suggested alternative.
"""
_APPLIED: Final = {
    _BACKEND,
    *(f"{_STORE}{name}" for name in ("storage.root", "storage.s3.bucket.name", "key.prefix", "chunk.size")),
    *(f"{_TOPIC}{name}" for name in ("num.partitions", "replication.factor", "min.isr")),
    *_S3_OPTIONS,
    *_ONLY_DEFAULT,
}


class KeyFiles(NamedTuple):
    """The paths to an RSA key pair's PEM files."""

    public: str
    private: str


class StoreSettings(NamedTuple):
    """Where remote segments are stored, and how new ones are written."""

    url: str
    """A directory, or `s3://BUCKET/PREFIX`."""
    s3_options: Mapping[str, str]
    key_prefix: str
    chunk_bytes: int
    key_pairs: Mapping[str, KeyFiles]
    key_pair_id: str | None
    """The key pair that encrypts new remote segments, or None if encryption is disabled."""


class MetadataTopicSettings(NamedTuple):
    """Settings for creating the `__remote_log_metadata` topic.

    If the replication factor or the minimum ISR is None, it defaults to 3 or 2 respectively, provided that
    there are enough brokers.
    """

    partitions: int
    replication_factor: int | None
    min_isr: int | None


def has_tiered_storage(values: BrokerValues) -> bool:
    enable = "remote.log.storage.system.enable"
    return values.flag(enable) if values.is_given(enable) else values.is_given(URL) and bool(values.text(URL))


def is_plugin_setting(name: str) -> bool:
    return name.startswith((_STORE, "rlmm.config."))


def is_applied(name: str) -> bool:
    return name in _APPLIED or name.startswith(_ENCRYPTION)


def store_settings(values: BrokerValues) -> StoreSettings:
    """Parse the remote store's settings. Raises ConfigException."""
    given = values.given
    for name, (default, remedy) in _ONLY_DEFAULT.items():
        if given.get(name, default).strip().lower() not in (default.lower(), ""):
            raise ConfigException(f"{name} can't be set. {remedy}")

    chunk_bytes = _number(given, f"{_STORE}chunk.size") or _CHUNK_BYTES
    if chunk_bytes > _CHUNK_BYTES_MAX:
        raise invalid(f"{_STORE}chunk.size", chunk_bytes, f"Value must be no more than {_CHUNK_BYTES_MAX}")

    key_pairs, key_pair_id = _read_key_pairs(given)
    return StoreSettings(
        url=_store_url(values),
        s3_options={option: given[name] for name, option in _S3_OPTIONS.items() if name in given},
        key_prefix=given.get(f"{_STORE}key.prefix", ""),
        chunk_bytes=chunk_bytes,
        key_pairs=key_pairs,
        key_pair_id=key_pair_id,
    )


def metadata_topic_settings(values: BrokerValues) -> MetadataTopicSettings:
    """Parse the settings for the `__remote_log_metadata` topic. Raises ConfigException."""
    given = values.given
    return MetadataTopicSettings(
        partitions=_number(given, f"{_TOPIC}num.partitions") or 50,
        replication_factor=_number(given, f"{_TOPIC}replication.factor"),
        min_isr=_number(given, f"{_TOPIC}min.isr"),
    )


def _store_url(values: BrokerValues) -> str:
    plugin = values.optional_text("remote.log.storage.manager.class.name")
    if plugin not in (None, f"{_PLUGIN}.RemoteStorageManager"):
        raise ConfigException(
            f"remote.log.storage.manager.class.name can't be {plugin}: Ottla supports only the layout of "
            f"{_PLUGIN}.RemoteStorageManager, and can't read history stored by another plug-in."
        )

    url = values.text(URL)
    backend = values.given.get(_BACKEND, "").strip()
    if bool(url) == bool(backend):
        raise ConfigException(f"Tiered storage needs exactly one store. Set either {URL} or {_BACKEND}.")

    if backend == f"{_PLUGIN}.storage.filesystem.FileSystemStorage":
        return _required(values.given, f"{_STORE}storage.root")
    if backend == f"{_PLUGIN}.storage.s3.S3Storage":
        return f"s3://{_required(values.given, f'{_STORE}storage.s3.bucket.name')}"
    if backend:
        raise invalid(_BACKEND, backend, "Ottla supports only the plug-in's FileSystemStorage and S3Storage")

    url = url.removeprefix("file://")
    if "://" in url and (not url.startswith("s3://") or "@" in url):
        raise ConfigException(f"{URL} must be a directory, or s3://BUCKET/PREFIX without credentials.")
    return url


def _read_key_pairs(given: Mapping[str, str]) -> tuple[dict[str, KeyFiles], str | None]:
    enabled, pair_id, pairs = (f"{_ENCRYPTION}{name}" for name in ("enabled", "key.pair.id", "key.pairs"))
    names = {
        key_id: KeyFiles(f"{pairs}.{key_id}.public.key.file", f"{pairs}.{key_id}.private.key.file")
        for key_id in cast("tuple[str, ...]", parse_type(pairs, given.get(pairs, ""), "LIST"))
    }

    for name in given:  # a typo must not silently leave the objects unencrypted
        if name.startswith(_ENCRYPTION) and name not in (enabled, pair_id) and not name.startswith(pairs):
            raise ConfigException(f"{name} is unknown. Encryption uses {enabled}, {pair_id} and {pairs}.")

    key_pairs = {
        key_id: KeyFiles(*(_required(given, name) for name in files)) for key_id, files in names.items()
    }
    if not parse_type(enabled, given.get(enabled, "false"), "BOOLEAN"):
        return key_pairs, None
    if _required(given, pair_id) not in key_pairs:
        raise invalid(pair_id, given[pair_id], f"It must be one of {pairs}")
    return key_pairs, given[pair_id].strip()


def _required(given: Mapping[str, str], name: str) -> str:
    if not given.get(name, "").strip():
        raise ConfigException(f'Missing required configuration "{name}" which has no default value.')
    return given[name].strip()


def _number(given: Mapping[str, str], name: str) -> int | None:
    if name not in given:
        return None

    number = cast("int", parse_type(name, given[name], "INT"))
    if number < 1:
        raise invalid(name, number, "Value must be at least 1")
    return number
