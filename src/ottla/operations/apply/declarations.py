"""What the files can declare. docs/operations/gitops.md shows each field."""

from fnmatch import fnmatchcase
from typing import Annotated, Literal

from msgspec import Meta, Struct, field

from ottla.client.administering.passwords import ScramMechanism
from ottla.schemas.subjects.config import Level

Text = Annotated[str, Meta(min_length=1, max_length=10_000)]
Names = Text | list[Text]
Rate = Annotated[float, Meta(gt=0, le=2**63)]


class Declaration(Struct, forbid_unknown_fields=True, omit_defaults=True):
    """A part of a file. A misspelt field is an error."""


class TopicDeclaration(Declaration):
    """A number that is left out is the cluster's default for a new topic, and stays for an existing one."""

    partitions: Annotated[int, Meta(ge=1, lt=2**31)] | None = None
    replication_factor: Annotated[int, Meta(ge=1, lt=2**15)] | None = None
    config: dict[Text, str] = field(default_factory=dict)


class GroupDeclaration(Declaration):
    """The settings that brokers keep for a group."""

    config: dict[Text, str] = field(default_factory=dict)


class UserDeclaration(Declaration):
    """A SCRAM user. Without a password, an existing user keeps the old password."""

    password: Text | None = None
    mechanisms: tuple[ScramMechanism, ...] = ("SCRAM-SHA-512",)


class AclRule(Declaration):
    """Operations of one principal on resources. A name that ends with `*` is a prefix."""

    allow: Names = field(default_factory=list)
    deny: Names = field(default_factory=list)
    topic: Names = field(default_factory=list)
    group: Names = field(default_factory=list)
    transactional_id: Names = field(default_factory=list)
    delegation_token: Names = field(default_factory=list)
    user: Names = field(default_factory=list)
    cluster: bool = False
    literal: bool = False
    """Whether a `*` at the end of a name is an ordinary character."""
    host: Text = "*"


class QuotaDeclaration(Declaration):
    """The quotas of one entity. The name `<default>` stands for all without their own quota."""

    user: Text | None = None
    client_id: Text | None = None
    ip: Text | None = None
    producer_byte_rate: Rate | None = None
    consumer_byte_rate: Rate | None = None
    request_percentage: Rate | None = None
    controller_mutation_rate: Rate | None = None
    connection_creation_rate: Rate | None = None


class SchemaDeclaration(Declaration):
    """The current schema of a subject. `references` maps names to SUBJECT or SUBJECT:VERSION."""

    file: Text
    compatibility: Level | None = None
    policy: Literal["STRICT", "LENIENT"] | None = None
    references: dict[str, Text] = field(default_factory=dict)


class ConnectorDeclaration(Declaration):
    """A connector. A later pause or stop by an operator is no difference."""

    config: dict[str, str]
    initial_state: Literal["RUNNING", "PAUSED", "STOPPED"] = "RUNNING"


class Declarations(Declaration):
    """All sections. A kind of resource whose section is None is not managed by the files."""

    topics: dict[Text, TopicDeclaration] | None = None
    groups: dict[Text, GroupDeclaration] | None = None
    users: dict[Text, UserDeclaration] | None = None
    acls: dict[Text, list[AclRule]] | None = None
    quotas: list[QuotaDeclaration] | None = None
    schemas: dict[Text, SchemaDeclaration] | None = None
    connectors: dict[Text, ConnectorDeclaration] | None = None
    keep: list[Text] | None = None
    """Patterns such as `topic lab-*`, for undeclared resources that are never deleted."""

    def keeps(self, resource: str) -> bool:
        return any(fnmatchcase(resource, pattern) for pattern in self.keep or ())
