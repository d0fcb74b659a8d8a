"""The schema for the YAML files. Every field is documented in docs/operations/gitops.md."""

from fnmatch import fnmatchcase
from typing import Annotated, Literal

from msgspec import Meta, Struct, field

from ottla.client.administering.passwords import ScramMechanism
from ottla.schemas.subjects.config import Level

Text = Annotated[str, Meta(min_length=1, max_length=10_000)]
Names = Text | list[Text]
Rate = Annotated[float, Meta(gt=0, le=2**63)]


class Declaration(Struct, forbid_unknown_fields=True, omit_defaults=True):
    """The base class for the parts of a file. Unknown fields are rejected, to catch typos."""


class TopicDeclaration(Declaration):
    """A topic.

    If a numeric field is omitted, a new topic uses the default, and an existing topic keeps its current
    value.
    """

    partitions: Annotated[int, Meta(ge=1, lt=2**31)] | None = None
    replication_factor: Annotated[int, Meta(ge=1, lt=2**15)] | None = None
    config: dict[Text, str] = field(default_factory=dict)


class GroupDeclaration(Declaration):
    """The broker-side settings for a group."""

    config: dict[Text, str] = field(default_factory=dict)


class UserDeclaration(Declaration):
    """A SCRAM user. If the password is omitted, an existing user keeps their current one."""

    password: Text | None = None
    mechanisms: tuple[ScramMechanism, ...] = ("SCRAM-SHA-512",)


class AclRule(Declaration):
    """Allows or denies a principal's operations on resources. A name ending in `*` is a prefix."""

    allow: Names = field(default_factory=list)
    deny: Names = field(default_factory=list)
    topic: Names = field(default_factory=list)
    group: Names = field(default_factory=list)
    transactional_id: Names = field(default_factory=list)
    delegation_token: Names = field(default_factory=list)
    user: Names = field(default_factory=list)
    cluster: bool = False
    literal: bool = False
    """Whether names are taken as they are, even if they look like prefixes or lists."""
    host: Text = "*"


class QuotaDeclaration(Declaration):
    """One entity's quotas. The name `<default>` applies to every entity without a quota of its own."""

    user: Text | None = None
    client_id: Text | None = None
    ip: Text | None = None
    producer_byte_rate: Rate | None = None
    consumer_byte_rate: Rate | None = None
    request_percentage: Rate | None = None
    controller_mutation_rate: Rate | None = None
    connection_creation_rate: Rate | None = None


class SchemaDeclaration(Declaration):
    """A subject's current schema. `references` maps names to SUBJECT or SUBJECT:VERSION."""

    file: Text
    compatibility: Level | None = None
    policy: Literal["STRICT", "LENIENT"] | None = None
    references: dict[str, Text] = field(default_factory=dict)


class ConnectorDeclaration(Declaration):
    """A connector. If an operator later pauses or stops it, that doesn't count as a difference."""

    config: dict[str, str]
    initial_state: Literal["RUNNING", "PAUSED", "STOPPED"] = "RUNNING"


class Declarations(Declaration):
    """All the sections. If a section is None, the files don't manage that kind of resource."""

    topics: dict[Text, TopicDeclaration] | None = None
    groups: dict[Text, GroupDeclaration] | None = None
    users: dict[Text, UserDeclaration] | None = None
    acls: dict[Text, list[AclRule]] | None = None
    quotas: list[QuotaDeclaration] | None = None
    schemas: dict[Text, SchemaDeclaration] | None = None
    connectors: dict[Text, ConnectorDeclaration] | None = None
    keep: list[Text] | None = None
    """Patterns, such as `topic lab-*`, for undeclared resources that must never be deleted."""

    def keeps(self, resource: str) -> bool:
        return any(fnmatchcase(resource, pattern) for pattern in self.keep or ())
