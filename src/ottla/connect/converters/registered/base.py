"""Settings and registry access shared by the Avro, Protobuf and JSON Schema converters."""

from abc import abstractmethod
from collections.abc import Callable
from functools import lru_cache
from pathlib import Path
from typing import Any, ClassVar, Final, Literal, TypeVar

from ottla.client.schemas.registered import SubjectStrategy, split_writer_schema, subject_for
from ottla.client.schemas.registry import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema, parsed
from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.schema_ids import id_prefix
from ottla.client.serdes.serde import RegistryError
from ottla.config.config_exception import ConfigException, format_java_value
from ottla.config.settings import Secret, definitions, setting
from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import ConnectError, DataError, Retry, SchemaRefused
from ottla.connect.api.schema import Schema
from ottla.connect.converters.registered import foreign_settings
from ottla.connect.converters.registered.defaults import has_defaults, with_defaults
from ottla.connect.values.class_schemas import PRIMITIVES, as_connect_value, schema_of_class
from ottla.connect.values.invalid_value import TOO_DEEP
from ottla.connect.values.schema_cache import SchemaCache
from ottla.connect.values.validation import Validators
from ottla.schemas.errors import Code
from ottla.schemas.parsed import Kind

Encoder = Callable[[Any], bytes]
Decoder = Callable[[bytes], tuple[Schema | None, Any]]
_Encoded = TypeVar("_Encoded")
_CACHE_SIZE: Final = 1_000
_STRATEGIES: Final[dict[str, SubjectStrategy]] = {
    "TopicNameStrategy": "topic",
    "RecordNameStrategy": "record",
    "TopicRecordNameStrategy": "topic_record",
}


def _check_strategy(name: str) -> None:
    if name.rpartition(".")[2] not in _STRATEGIES:
        raise ValueError(f"String must be one of: {', '.join(_STRATEGIES)}")


class RegisteredConverter(Converter):
    """A converter that uses a schema registry.

    Subclasses convert schemas and values, and raise DataError or InvalidData.
    """

    kind: ClassVar[Kind]
    has_schema_ids = True
    ignored_keys = foreign_settings.IGNORED
    refused_keys = foreign_settings.REFUSED

    schema_registry_url: str = setting(syntax="URL", importance="HIGH")
    """A comma-separated list of schema registry URLs."""
    converter_type: Literal["key", "value"] = setting(default="value", importance="LOW")
    """Whether this instance converts keys or values. The worker sets this automatically."""
    auto_register_schemas: bool = True
    """Whether to register new schemas automatically. If `false`, each record's schema must already be
    registered."""
    use_latest_version: bool = False
    """Whether to write all records with their subject's latest schema.

    The task looks up that schema once, on first use, so records don't need a schema of their own. A missing
    field takes its default, but a null is rejected if the field can't represent it.
    """
    normalize_schemas: bool = False
    """Whether to treat schemas as equal if they differ only in attribute order."""
    key_subject_name_strategy: str = setting(default="TopicNameStrategy", check=_check_strategy)
    """How to name the subjects for keys: `TopicNameStrategy`, `RecordNameStrategy` or
    `TopicRecordNameStrategy`, with or without the Java package."""
    value_subject_name_strategy: str = setting(default="TopicNameStrategy", check=_check_strategy)
    """How to name the subjects for values. See `key.subject.name.strategy`."""
    basic_auth_credentials_source: Literal["URL", "USER_INFO"] = setting(default="URL", importance="LOW")
    """Where the credentials for basic authentication come from. `USER_INFO` requires
    `basic.auth.user.info`."""
    basic_auth_user_info: Secret | None = setting(
        default=None, other_key="schema.registry.basic.auth.user.info"
    )
    """The credentials for the registry, as `NAME:PASSWORD`."""
    bearer_auth_token: Secret | None = None
    """A static bearer token for the registry."""
    bearer_auth_credentials_source: Literal["STATIC_TOKEN", "OAUTHBEARER"] | None = None
    """Where bearer tokens come from. With `OAUTHBEARER`, they are fetched from an identity provider and
    renewed before they expire."""
    bearer_auth_issuer_endpoint_url: str | None = setting(default=None, syntax="URL")
    """The identity provider's token endpoint."""
    bearer_auth_client_id: str | None = None
    """The OAuth client id."""
    bearer_auth_client_secret: Secret | None = None
    """The OAuth client secret."""
    bearer_auth_scope: str | None = None
    """The OAuth scope to request."""
    schema_registry_ssl_truststore_location: Path | None = None
    """The certificates to trust, in PEM, PKCS12 or JKS format. Default: the system's trust store."""
    schema_registry_ssl_truststore_password: Secret | None = None
    """The password for the trust store."""
    schema_registry_ssl_keystore_location: Path | None = None
    """The key store that holds the converter's client key and certificates."""
    schema_registry_ssl_keystore_password: Secret | None = None
    """The password for the key store."""
    schema_registry_ssl_key_password: Secret | None = None
    """The password for the private key."""

    def __post_init__(self) -> None:
        values = {
            definition.key: getattr(self, definition.attribute) for definition in definitions(type(self))
        }
        texts = {
            k: v.value if isinstance(v, Secret) else format_java_value(v)
            for k, v in values.items()
            if v is not None
        }

        if self.basic_auth_credentials_source == "USER_INFO" and self.basic_auth_user_info is None:
            raise ConfigException("basic.auth.user.info is missing, but USER_INFO requires it.")
        try:
            self._registry = SchemaRegistry.from_properties(texts)
            self._look_ups = SchemaRegistry.from_properties(texts | {"auto.register.schemas": "false"})
        except ValueError as error:
            key = "" if "bearer.auth." in str(error) else "schema.registry.url: "
            raise ConfigException(f"{key}{error}") from None

        strategy = (
            self.key_subject_name_strategy
            if self.converter_type == "key"
            else self.value_subject_name_strategy
        )
        self._strategy = _STRATEGIES[strategy.rpartition(".")[2]]

        self._writers = SchemaCache[dict[str, tuple[bytes, Encoder]]](lambda _: {}, _CACHE_SIZE)
        self._schemaless_writers: dict[str, tuple[bytes, Encoder]] = {}
        self._decoder_of = lru_cache(_CACHE_SIZE)(lambda registered: self._decoder(_readable(registered)))
        self._latest = lru_cache(_CACHE_SIZE)(self._registry.latest_blocking)

    def serialize(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        if value is None:
            return None

        if schema is None and not self.use_latest_version and (schema := schema_of_class(value.__class__)):
            value = as_connect_value(value)
        schema = schema or PRIMITIVES.get(type(value))

        writers = self._schemaless_writers if schema is None else self._writers.get(schema)
        try:
            if topic not in writers:
                writers[topic] = self._writer(f"{topic}-{self.converter_type}", schema)
            prefix, encode = writers[topic]
            return prefix + encode(value)
        except (RegistryError, InvalidData, RecursionError) as error:
            raise _as_connect_error(error) from None

    def deserialize(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        if data is None:
            return None, None
        try:
            registered, content = split_writer_schema(self._registry, data)
            return self._decoder_of(self._of_this_kind(registered, DataError))(content)
        except (RegistryError, InvalidData, RecursionError) as error:
            raise _as_connect_error(error) from None

    @abstractmethod
    def _text_of(self, schema: Schema) -> str:
        """Convert a Connect schema to a schema definition in this format."""

    @abstractmethod
    def _encoder(self, registered: ResolvedSchema, schema: Schema | None) -> Encoder:
        """Return an encoder for values of the Connect `schema`. That schema can differ from `registered`."""

    @abstractmethod
    def _decoder(self, registered: ResolvedSchema) -> Decoder:
        """Return a function that decodes the data following the schema id."""

    def _encoder_validates(self) -> bool:
        """Return whether `_encoder` itself applies the Connect schema's defaults and validates values."""
        return False

    def _successor(self, subject: str, schema: Schema, alone: ResolvedSchema) -> ResolvedSchema:
        """Return the schema to register under a subject. `alone` is the version built by `_text_of`."""
        del subject, schema
        return alone

    def _writer(self, topic_subject: str, schema: Schema | None) -> tuple[bytes, Encoder]:
        if self.use_latest_version:
            id_, registered = self._latest(
                self._subject(topic_subject, None if schema is None else schema.name)
            )
            _readable(self._of_this_kind(registered, ConnectError))
        elif schema is None:
            raise DataError(
                f"The {self.converter_type} has no schema. Register one for the subject {topic_subject}, "
                f"and set {self.converter_type}.converter.use.latest.version=true."
            )
        else:
            alone = ResolvedSchema(self.kind, self._text_of(schema))
            subject = self._subject(topic_subject, parsed(alone).name)
            registered = self._successor(subject, schema, alone)
            id_ = self._registry.register_blocking(subject, registered)

        encode = self._encoder(registered, schema)
        if schema is not None and not self._encoder_validates():
            encode = checked(encode, schema, self.kind)
        return id_prefix(id_.number), encode

    def _subject(self, topic_subject: str, name: str | None) -> str:
        try:
            return subject_for(self._strategy, topic_subject, name)
        except ValueError as error:
            raise DataError(str(error)) from None

    def _of_this_kind(self, registered: ResolvedSchema, error: type[ConnectError]) -> ResolvedSchema:
        if registered.kind != self.kind:
            raise error(
                f"The schema is {registered.kind}, not {self.kind}. Use the converter for that format."
            )
        return registered


def _readable(registered: ResolvedSchema) -> ResolvedSchema:
    """Fail the task if a registered schema can't be parsed, since the records themselves may be valid."""
    try:
        parsed(registered)
    except InvalidData as error:
        raise ConnectError(
            f"A schema in the registry can't be read, so the record won't be skipped: {error}"
        ) from None
    return registered


def checked(encode: Callable[[Any], _Encoded], schema: Schema, kind: Kind) -> Callable[[Any], _Encoded]:
    """Wrap an encoder so that it applies the schema's defaults, and validates values.

    Otherwise Protobuf would write 0 for a null, and Avro would truncate a date.
    """
    needs_defaults = has_defaults(schema)
    check = None if kind == "JSON" else Validators(replaces_null=False).of(schema)

    def encode_checked(value: Any) -> _Encoded:
        value = with_defaults(value, schema, value) if needs_defaults else value
        if check is not None:
            check(value)
        return encode(value)

    return encode_checked


def _as_connect_error(error: RegistryError | InvalidData | RecursionError) -> Exception:
    """Map an error to a Connect error. Registry failures never produce dead letters."""
    if isinstance(error, RegistryError):
        if error.error_code == Code.INCOMPATIBLE:
            return SchemaRefused(f"{error} To accept it, set the subject's compatibility to NONE.")
        return (Retry if error.is_temporary else ConnectError)(str(error))
    if isinstance(error, InvalidData):
        return DataError(f"The data can't be converted: {error}")
    return DataError(TOO_DEEP)


class NotInConnect(Exception):
    """A type has no Connect equivalent (a recursive type, for example), so its values are schemaless."""
