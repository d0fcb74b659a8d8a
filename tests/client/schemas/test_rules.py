"""Nothing is written under a schema whose rules Ottla can't apply."""

from collections.abc import Callable, Iterator
from uuid import uuid4

import pytest
from confluent_kafka.schema_registry import Rule, RuleKind, RuleMode, RuleSet, Schema, SchemaRegistryClient

from ottla.client.schemas import RegistryError, SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema
from tests.client.schemas.schema_registry import schema_registry

TEXT = ResolvedSchema("AVRO", '["string"]')
WRITERS: dict[str, Callable[[str, str, int], object]] = {
    "registered": lambda url, subject, _: SchemaRegistry(url).register_blocking(subject, TEXT),
    "evolved": lambda url, subject, _: SchemaRegistry(url).register_blocking(
        subject, ResolvedSchema("AVRO", '["string","int"]')
    ),
    "looked up": lambda url, subject, _: SchemaRegistry(url, auto_register=False).register_blocking(
        subject, TEXT
    ),
    "latest": lambda url, subject, _: SchemaRegistry(url).latest_blocking(subject),
    "by id": lambda url, _, id_: SchemaRegistry(url).find_to_write(id_),
}


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    with schema_registry() as running:
        yield running


def with_rule(url: str, mode: RuleMode = RuleMode.WRITEREAD, *, is_disabled: bool = False) -> tuple[str, int]:
    """Return a new subject and the id of its schema."""
    subject = str(uuid4())
    rule = Rule(
        "pii", None, RuleKind.TRANSFORM, mode, "ENCRYPT", ["PII"], None, None, None, None, is_disabled
    )
    with SchemaRegistryClient({"url": url}) as client:
        return subject, client.register_schema(subject, Schema(TEXT.text, rule_set=RuleSet(None, [rule])))


@pytest.mark.parametrize("writer", WRITERS)
def test_a_schema_with_a_write_rule_is_rejected(url: str, writer: str) -> None:
    with pytest.raises(RegistryError, match="ENCRYPT"):
        WRITERS[writer](url, *with_rule(url))


def test_disabled_rules_and_read_rules_do_not_affect_a_writer(url: str) -> None:
    for subject, id_ in (with_rule(url, is_disabled=True), with_rule(url, RuleMode.READ)):
        assert SchemaRegistry(url).register_blocking(subject, TEXT).number == id_


def test_a_schema_with_rules_can_be_read(url: str) -> None:
    assert SchemaRegistry(url).find_blocking(with_rule(url)[1]) == TEXT
