"""Settings for the object storage sink. The names match Confluent's S3 sink."""

import re
from collections.abc import Mapping
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal, Self
from urllib.parse import urlsplit

from obstore.store import LocalStore

from ottla.config.settings import Configurable
from ottla.config.text_files import read_pem_file
from ottla.connect import ConfigException, ConnectError, Secret, setting
from ottla.connect.connectors.object_storage.formats import ByteLines, Format, JsonLines
from ottla.connect.connectors.object_storage.store import SETTING_NAMES, Store, connect_error
from ottla.connect.connectors.object_storage.time_folders import TimeFolders, check_path, check_pattern
from ottla.connect.connectors.object_storage.views import Part, View
from ottla.connect.connectors.proxies import proxy_url
from ottla.connect.values.time_zones import time_zone
from ottla.extras import install_advice
from ottla.host.file_modes import DATA_DIRECTORY_MODE
from ottla.host.object_stores.bucket import Bucket
from ottla.host.object_stores.failures import StoreFailure
from ottla.host.object_stores.s3 import open_bucket

if TYPE_CHECKING:
    from ottla.connect.connectors.object_storage.assumed_role import AssumedRole

FormatClass = Literal[
    "io.confluent.connect.s3.format.json.JsonFormat",
    "io.confluent.connect.s3.format.parquet.ParquetFormat",
    "io.confluent.connect.s3.format.avro.AvroFormat",
    "io.confluent.connect.s3.format.bytearray.ByteArrayFormat",
]
_AVRO: Final = "io.confluent.connect.s3.format.avro.AvroFormat"
_DAILY: Final = "'year'=YYYY/'month'=MM/'day'=dd"
_PERIODS: Final = {
    "DailyPartitioner": (_DAILY, 86_400_000),
    "HourlyPartitioner": (f"{_DAILY}/'hour'=HH", 3_600_000),
}
_ROLE_PROVIDER: Final = "io.confluent.connect.s3.auth.AwsAssumeRoleCredentialsProvider"
_DEFAULT_PROVIDERS: Final = (
    "com.amazonaws.auth.DefaultAWSCredentialsProviderChain",
    "com.amazonaws.auth.EnvironmentVariableCredentialsProvider",
    "software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider",
)


def _check_name(name: str) -> None:
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]*", name):
        raise ValueError("It must start with a letter or a digit, and contain only letters, digits and ._-")


def _check_extension(text: str) -> None:
    if not re.fullmatch(r"[A-Za-z0-9._-]{0,16}", text):
        raise ValueError("Use up to 16 letters, digits and ._-")


def _check_provider(name: str) -> None:
    if name not in ("", _ROLE_PROVIDER, *_DEFAULT_PROVIDERS):
        raise ValueError("Use aws.access.key.id, aws.sts.role.arn, or the worker's AWS_* variables or role")


def _check_root(path: str) -> None:
    if path:
        check_path(path.strip("/"))


def _is_endpoint(url: str) -> bool:
    try:
        parts = urlsplit(url)
        is_plain = re.fullmatch(r"https?://[A-Za-z0-9._:/\[\]-]+", url)
        return bool(is_plain and parts.hostname and parts.port != 0)
    except ValueError:
        return False


class StorageConfig(Configurable):
    """Settings for where objects are stored, which format they use, and when they are rotated."""

    s3_bucket_name: str | None = setting(default=None, check=_check_name, importance="HIGH")
    """The bucket to write to. It must already exist."""
    store_folder: Path | None = setting(default=None, importance="HIGH")
    """A directory to write to instead of a bucket. All workers must see the same files in it."""
    s3_region: str = setting(default="us-west-2", check=_check_name)
    """The bucket's region."""
    store_url: str | None = setting(default=None, syntax="URL")
    """The URL of an S3-compatible server, such as `https://minio.example.org:9000`."""
    aws_access_key_id: str = ""
    """The AWS access key id.

    By default, credentials come from the worker's `AWS_*` environment variables, or from the IAM role
    attached to its machine or container.
    """
    aws_secret_access_key: Secret | None = None
    """The AWS secret access key."""
    s3_credentials_provider_class: str = setting(default="", check=_check_provider, importance="LOW")
    """The Java class that provides the default credentials or assumes a role. It is only validated: the other
    settings determine which credentials are used."""
    aws_sts_role_arn: str = setting(default="", other_key="s3.credentials.provider.sts.role.arn")
    """An IAM role to assume, using these credentials. Requires the `ottla[aws]` extra."""
    aws_sts_role_external_id: Secret | None = setting(
        default=None, other_key="s3.credentials.provider.sts.role.external.id"
    )
    """The external id that the role's trust policy requires."""
    aws_sts_role_session_name: str = setting(
        default="ottla", other_key="s3.credentials.provider.sts.role.session.name"
    )
    """The session name that appears in AWS's logs."""
    aws_sts_role_session_duration: int = setting(default=3_600, type="INT", at_least=900, at_most=43_200)
    """The lifetime of the role's credentials, in seconds. The sink renews them before they expire."""
    aws_sts_config_endpoint: str | None = setting(default=None, syntax="URL")
    """The STS endpoint. For MinIO, use the same value as `store.url`. Defaults to AWS's endpoint in
    `s3.region`."""
    ssl_truststore_location: Path | None = None
    """A PEM file with certificates to trust in addition to the system's."""
    s3_proxy_url: str | None = setting(default=None, syntax="URL")
    """The address of an HTTP proxy, such as `http://proxy.example.org:3128`."""
    s3_proxy_user: str | None = None
    """The user name for the proxy."""
    s3_proxy_password: Secret | None = None
    """The password for the proxy."""
    s3_ssea_name: Literal["", "AES256", "aws:kms"] = ""
    """The server-side encryption to request for objects. Defaults to the bucket's own setting."""
    s3_sse_kms_key_id: str = ""
    """The KMS key to use with `aws:kms`. Defaults to the AWS-managed key."""
    s3_part_size: int = setting(default=26_214_400, type="INT", at_least=5_242_880, importance="LOW")
    """The part size for multipart uploads. Objects above this size are uploaded in parts."""
    storage_class: Literal["io.confluent.connect.s3.storage.S3Storage"] = setting(
        default="io.confluent.connect.s3.storage.S3Storage", importance="LOW"
    )
    """The storage backend. Only the default is supported."""
    topics_dir: str = setting(default="topics", check=_check_root)
    """The top-level folder, under which each topic gets its own folder."""
    format_class: FormatClass = setting(
        default="io.confluent.connect.s3.format.json.JsonFormat", importance="HIGH"
    )
    """The file format for record values: JSON lines, Parquet, Avro or raw bytes."""
    store_kafka_keys: bool | None = None
    """Whether to write the record keys to a companion `.keys` object alongside each object.

    If this is unset, the sink writes no keys, but stops at a key that isn't also in its record's value.
    """
    keys_format_class: FormatClass = _AVRO
    """The file format for record keys. In Avro and Parquet, a key without a schema is a string."""
    store_kafka_headers: bool = False
    """Whether to write the record headers to a companion `.headers` object alongside each object."""
    headers_format_class: FormatClass = _AVRO
    """The file format for record headers."""
    json_decimal_format: Literal["BASE64", "NUMERIC"] = "NUMERIC"
    """`NUMERIC` writes decimals as numbers in JSON lines, and dates and times in ISO 8601. `BASE64` writes
    them as Confluent's sink does, as unscaled bytes and counts that need their schema to be understood."""
    format_bytearray_extension: str = setting(default=".bin", check=_check_extension, importance="LOW")
    """The file extension for objects written with `ByteArrayFormat`."""
    format_bytearray_separator: str = setting(default="\\n", importance="LOW")
    r"""The text that `ByteArrayFormat` writes after each value. `\n` stands for a line break."""
    avro_codec: Literal["null", "deflate", "snappy", "bzip2"] = "null"
    """The compression codec for Avro."""
    s3_compression_type: Literal["none", "gzip"] = "none"
    """The compression to apply to JSON lines and raw bytes."""
    parquet_codec: Literal["none", "snappy", "gzip", "brotli", "lz4", "zstd"] = "snappy"
    """The compression codec for Parquet."""
    schema_compatibility: Literal["NONE", "BACKWARD", "FORWARD", "FULL"] = setting(
        default="NONE", importance="LOW"
    )
    """This setting has no effect. Each record keeps its own schema, and a Parquet or Avro object only ever
    holds one schema."""
    behavior_on_null_values: Literal["fail", "ignore", "write"] = "fail"
    """What to do with a tombstone (a record with a null value): treat it as invalid, skip it, or write its
    key."""
    tombstone_encoded_partition: str = setting(default="tombstone", check=check_path, importance="LOW")
    """The folder, within each topic's folder, that holds the keys and headers of tombstones."""
    flush_size: int = setting(default=100_000, type="INT", at_least=1, importance="HIGH")
    """A partition's open objects are rotated once they hold this many records in total."""
    rotate_interval_ms: int = setting(default=-1, at_least=-1)
    """Open objects are rotated when a record is this much newer than their first record.

    Set it to -1 to disable this kind of rotation.
    """
    rotate_schedule_interval_ms: int = setting(default=-1, at_least=-1)
    """How often to rotate all objects, even if no new records arrive.

    If this is -1, the sink uses `rotate.interval.ms`, and if that is also -1, the worker's
    `offset.flush.interval.ms`.
    """
    partitioner_class: Literal[
        "io.confluent.connect.storage.partitioner.DefaultPartitioner",
        "io.confluent.connect.storage.partitioner.TimeBasedPartitioner",
        "io.confluent.connect.storage.partitioner.DailyPartitioner",
        "io.confluent.connect.storage.partitioner.HourlyPartitioner",
        "io.confluent.connect.storage.partitioner.FieldPartitioner",
    ] = "io.confluent.connect.storage.partitioner.DefaultPartitioner"
    """Whether a topic's objects are grouped into folders by Kafka partition, by time period, or by fields."""
    partition_field_name: list[str] = setting(default=[])
    """The value fields that `FieldPartitioner` uses to build folder names such as `ward=A/bed=7`."""
    path_format: str | None = setting(default=None, check=check_pattern)
    """The pattern that `TimeBasedPartitioner` uses to name each period's folder, such as
    `'year'=YYYY/'month'=MM/'day'=dd`."""
    partition_duration_ms: int | None = setting(default=None, at_least=1)
    """The length of each period for `TimeBasedPartitioner`."""
    timezone: str = setting(default="UTC", check=time_zone)
    """The time zone in which periods are calculated. It doesn't shift a date or time that has no zone."""
    timestamp_extractor: Literal["Wallclock", "Record", "RecordField"] | None = None
    """Where a record's time comes from: the clock when the task receives it, its Kafka timestamp, or a field
    in its value.

    A time partitioner requires this setting. With other partitioners, the default is the clock.
    """
    timestamp_field: str = "timestamp"
    """The field that `RecordField` reads, such as `visit.start`. It can hold a logical date or timestamp,
    epoch milliseconds or an ISO 8601 string."""

    @classmethod
    def from_properties(cls, properties: Mapping[str, str]) -> Self:
        config = super().from_properties(properties)
        # Read the separator directly, because parsing trims strings and a separator is often whitespace.
        config.format_bytearray_separator = properties.get("format.bytearray.separator", "\n")
        return config

    def __post_init__(self) -> None:
        self._partitioner = self.partitioner_class.rpartition(".")[2]
        self._has_time_folders = self._partitioner not in ("DefaultPartitioner", "FieldPartitioner")
        classes: dict[Part, str] = {
            "value": self.format_class,
            "key": self.keys_format_class if self.store_kafka_keys else "",
            "headers": self.headers_format_class if self.store_kafka_headers else "",
        }
        self._formats = {part: name.rpartition(".")[2] for part, name in classes.items() if name}
        self._proxy = proxy_url("s3.proxy", self.s3_proxy_url, self.s3_proxy_user, self.s3_proxy_password)

        is_time_based = self._partitioner == "TimeBasedPartitioner"
        secret = self.aws_secret_access_key.value if self.aws_secret_access_key else ""
        refusals = {
            "Set either s3.bucket.name or store.folder.": (
                bool(self.s3_bucket_name) == bool(self.store_folder)
            ),
            "store.folder can't be combined with store.url or access keys.": (
                self.store_folder and (self.store_url or secret)
            ),
            "store.url must have the form https://HOST:PORT, without credentials.": (
                self.store_url and not _is_endpoint(self.store_url)
            ),
            "Set both aws.access.key.id and aws.secret.access.key.": (
                bool(self.aws_access_key_id) != bool(secret)
            ),
            "aws.access.key.id contains invalid characters.": (
                not re.fullmatch("[!-~]*", self.aws_access_key_id)
            ),
            "TimeBasedPartitioner needs path.format and partition.duration.ms.": (
                is_time_based and not (self.path_format and self.partition_duration_ms)
            ),
            f"{self._partitioner} needs timestamp.extractor. With Record or RecordField, a backlog goes to "
            "the folders of its own days. With Wallclock, it goes to today's, and an old folder never "
            "changes.": (self._has_time_folders and not self.timestamp_extractor),
            "FieldPartitioner needs partition.field.name.": (
                self._partitioner == "FieldPartitioner" and not self.partition_field_name
            ),
            "behavior.on.null.values=write needs store.kafka.keys=true.": (
                self.behavior_on_null_values == "write" and not self.store_kafka_keys
            ),
            "headers.format.class can't be ByteArrayFormat.": (
                self._formats.get("headers") == "ByteArrayFormat"
            ),
            "s3.sse.kms.key.id needs s3.ssea.name=aws:kms.": (
                self.s3_sse_kms_key_id and self.s3_ssea_name != "aws:kms"
            ),
            "s3.ssea.name can't encrypt the files in store.folder.": self.s3_ssea_name and self.store_folder,
            f"Parquet needs the package pyarrow. {install_advice('parquet')}": (
                "ParquetFormat" in self._formats.values() and find_spec("pyarrow") is None
            ),
            f"Avro needs the package fastavro. {install_advice('schemas')}": (
                "AvroFormat" in self._formats.values() and find_spec("fastavro") is None
            ),
        }
        for text, applies in (refusals | self._role_refusals()).items():
            if applies:
                raise ConfigException(text)

    def _role_refusals(self) -> dict[str, object]:
        wants_role = self.s3_credentials_provider_class == _ROLE_PROVIDER
        endpoint = self.aws_sts_config_endpoint
        return {
            "aws.sts.role.arn is missing.": wants_role and not self.aws_sts_role_arn,
            "aws.sts.role.arn needs a bucket.": self.aws_sts_role_arn and self.store_folder,
            "aws.sts.config.endpoint must have the form https://HOST:PORT.": (
                endpoint and not _is_endpoint(endpoint)
            ),
            f"A role needs the package botocore. {install_advice('aws')}": (
                self.aws_sts_role_arn and find_spec("botocore") is None
            ),
        }

    def unused_settings(self) -> list[str]:
        is_time_based = self._partitioner == "TimeBasedPartitioner"
        has_lines = {"JsonFormat", "ByteArrayFormat"} & set(self._formats.values())
        unused = {
            "path.format": self.path_format and not is_time_based,
            "partition.duration.ms": self.partition_duration_ms and not is_time_based,
            "partition.field.name": self.partition_field_name and self._partitioner != "FieldPartitioner",
            "schema.compatibility": self.schema_compatibility != "NONE",
            "s3.compression.type": self.s3_compression_type != "none" and not has_lines,
        }
        return [key for key, is_unused in unused.items() if is_unused]

    def new_views(self) -> list[View]:
        return [View(part, self._new_format(name)) for part, name in self._formats.items()]

    def _new_format(self, name: str) -> Format:
        """Create a format. Parquet and Avro are imported lazily, because they need optional dependencies."""
        is_compressed = self.s3_compression_type == "gzip"
        if name == "ParquetFormat":
            from ottla.connect.connectors.object_storage.parquet import Parquet

            return Parquet(self.parquet_codec)
        if name == "AvroFormat":
            from ottla.connect.connectors.object_storage.avro import Avro

            return Avro(self.avro_codec)
        if name == "ByteArrayFormat":
            separator = self.format_bytearray_separator.replace("\\n", "\n").encode()
            return ByteLines(self.format_bytearray_extension, separator, is_compressed=is_compressed)
        return JsonLines(is_compressed=is_compressed, is_plain=self.json_decimal_format == "NUMERIC")

    def new_time_folders(self) -> TimeFolders | None:
        if not self._has_time_folders:
            return None
        pattern, duration_ms = _PERIODS.get(self._partitioner, (self.path_format, self.partition_duration_ms))
        return (
            TimeFolders(pattern, duration_ms, time_zone(self.timezone)) if pattern and duration_ms else None
        )

    def new_store(self) -> Store:
        if self.store_folder is not None:
            self.store_folder.mkdir(DATA_DIRECTORY_MODE, parents=True, exist_ok=True)
            bucket = Bucket(LocalStore(self.store_folder), str(self.store_folder), SETTING_NAMES)
            return Store(bucket, folder=self.store_folder)

        config = {"region": self.s3_region}
        client: dict[str, Any] = {}

        if self.s3_ssea_name:
            config["server_side_encryption"] = self.s3_ssea_name
        if self.s3_sse_kms_key_id:
            config["sse_kms_key_id"] = self.s3_sse_kms_key_id
        if self.store_url:
            config["endpoint"] = self.store_url
        if self._proxy:
            client["proxy_url"] = self._proxy
        if self.ssl_truststore_location is not None:
            client["root_certificate"] = read_pem_file(self.ssl_truststore_location)
            if b"BEGIN CERTIFICATE" not in client["root_certificate"]:
                raise ConnectError("ssl.truststore.location must be a PEM file with certificates.")

        secret = self.aws_secret_access_key
        key = (self.aws_access_key_id, secret.value) if self.aws_access_key_id and secret else None
        role = self._new_role(key, client.get("root_certificate")) if self.aws_sts_role_arn else None
        if key and not role:
            config["access_key_id"], config["secret_access_key"] = key

        # Leave retries to the task, so that an outage shows up in the task's status and a rebalance doesn't
        # have to wait for the retries.
        try:
            bucket = open_bucket(
                f"s3://{self.s3_bucket_name}",
                config,
                names=SETTING_NAMES,
                client_options=client,
                credentials=role,
                part_bytes=self.s3_part_size,
                retry_s=0,
            )
        except StoreFailure as failure:
            raise connect_error(failure) from None
        return Store(bucket, renew_credentials=role.renew if role else None)

    def _new_role(self, key: tuple[str, str] | None, authorities: bytes | None) -> "AssumedRole":
        from ottla.connect.connectors.object_storage.assumed_role import AssumedRole

        parameters = {
            "RoleArn": self.aws_sts_role_arn,
            "RoleSessionName": self.aws_sts_role_session_name,
            "DurationSeconds": str(self.aws_sts_role_session_duration),
            "ExternalId": self.aws_sts_role_external_id.value if self.aws_sts_role_external_id else "",
        }
        return AssumedRole(
            endpoint=self.aws_sts_config_endpoint or f"https://sts.{self.s3_region}.amazonaws.com",
            region=self.s3_region,
            parameters={name: text for name, text in parameters.items() if text},
            key=key,
            proxy=self._proxy,
            authorities=authorities,
        )
