"""Tests for the audit trail, masking and read-only mode on the message pages."""

import html
import json
import re
from collections.abc import Iterator, Sequence
from functools import partial

import pytest

from ottla.client.connecting.cluster import Cluster
from ottla.client.schemas import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema
from ottla.client.serdes.schema_ids import KEY_HEADER, VALUE_HEADER, id_prefix
from ottla.config.config_exception import ConfigException
from ottla.console.config import ConsoleConfig
from ottla.overview.records.scanning.cursor import Cursor, Range
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.single_record import write_record
from ottla.protocol.records.records import Header
from ottla.testing import Kafka, schema_registry
from tests.console.conftest import Audit
from tests.overview.records.topics import with_cluster
from tests.schemas.hl7_samples import admission
from tests.support.console import Visitor, console

pytestmark = pytest.mark.integration

SECRET = b'{"name": "Quixote", "pulse": 72}'


EVERYTHING = "*, key, header:*"


@pytest.fixture(scope="module")
def masked(kafka: Kafka) -> Iterator[tuple[Visitor, str]]:
    """A console, and the path of the messages of its masked topic."""
    kafka.produce(topic := kafka.topic(), SECRET, b"Quixote")
    with console(kafka.bootstrap, {f"show.{topic[:-1]}*": "pulse", "show.dead*": EVERYTHING}) as visitor:
        yield visitor, f"/topics/{topic}/messages"


def test_every_record_access_is_audited_without_its_content(
    visitor: Visitor, kafka: Kafka, audit: Audit
) -> None:
    topic = kafka.topic()
    path = f"/topics/{topic}/messages"
    visitor.post(f"{path}/new", key_format="text", key="Quixote", value_format="text", value="Quixote")
    visitor.post(f"{path}/0/0/copy", to=topic)
    visitor.get(path)
    visitor.search(path, q="Quixote")
    visitor.get(f"{path}/0/1")
    visitor.post(f"{path}/0/1/download")
    visitor.post(f"/topics/{topic}/export")
    visitor.get("/topics/missing/messages")
    assert [(each["action"].removeprefix("messages."), each.get("offsets")) for each in audit()] == [
        ("produce", None),
        ("written", {"0": [0, 0]}),
        ("copy", {"0": [0, 0]}),
        ("written", {"0": [1, 1]}),
        ("read", {"0": [0, 1]}),
        ("search", {"0": [0, 1]}),
        ("read", {"0": [1, 1]}),
        ("export", {"0": [1, 1]}),
        ("export", {"0": [0, 1]}),
        ("read", None),
    ]
    assert "Quixote" not in json.dumps(audit())


def test_no_page_reveals_a_masked_value(masked: tuple[Visitor, str]) -> None:
    visitor, path = masked
    pages = [visitor.get(path), visitor.post(path.replace("messages", "export"))]
    pages += [visitor.get(f"{path}/0/{at}") for at in (0, 1)]
    pages += [visitor.post(f"{path}/0/{at}/download") for at in (0, 1)]
    assert all(each.status == 200 and "Quixote" not in each.html for each in pages)


def test_a_search_for_a_masked_value_looks_like_any_search_without_matches(
    masked: tuple[Visitor, str],
) -> None:
    visitor, path = masked
    assert visitor.search(path, q="Quixote").text == visitor.search(path, q="Sancho").text
    assert visitor.search(path, q="72").row_count == 1


def test_raw_bytes_from_a_masked_topic_cannot_be_copied_or_downloaded(
    masked: tuple[Visitor, str], kafka: Kafka
) -> None:
    (visitor, path), other = masked, kafka.topic()
    assert visitor.post(f"{path}/0/0/copy", to=other).status == 403
    assert visitor.post(f"{path}/0/0/download?bytes").status == 403
    assert kafka.read(other) == []


def test_the_mask_placeholder_cannot_be_produced_by_mistake(masked: tuple[Visitor, str]) -> None:
    visitor, path = masked
    refused = visitor.post(f"{path}/new", key_format="null", value_format="json", value='{"name": "•••"}')
    assert "Replace each •••" in refused.text


def test_the_field_allowlist_applies_on_every_page(kafka: Kafka) -> None:
    topic, letters = kafka.topic(), kafka.topic()
    value, headers = b'{"pulse": 72, "Quixote": [["name", "Quixote"]]}', [("Quixote", b"Quixote")]
    for name, origin in ((topic, []), (letters, [("__connect.errors.topic", topic.encode())])):
        with_cluster(kafka.bootstrap, partial(_write, name, 0, b"Quixote", headers + origin, value=value))
    with console(kafka.bootstrap, {f"show.{topic}": "pulse", f"show.{letters}": "*"}) as visitor:
        for path in (f"/topics/{topic}/messages", f"/topics/{letters}/messages"):
            live = Cursor.from_text(_cursor(visitor.get(path, order="live").html), 1)
            live.ranges[0].low = 0
            pages = [visitor.get(path), visitor.get(f"{path}/0/0"), visitor.post(f"{path}/0/0/download")]
            pages += [visitor.post(path.replace("messages", "export"))]
            pages += [visitor.post(f"{path}?order=live", cursor=live.to_text())]
            assert all("pulse" in each.html and "Quixote" not in each.html for each in pages)
            for name in ("q", "key", "value", "header"):
                assert (
                    visitor.search(path, **{name: "Quixote"}).text
                    == visitor.search(path, **{name: "Zu"}).text
                )
            refused = [visitor.get(f"{path}/0/0/edit"), visitor.post(f"{path}/0/0/download?bytes")]
            refused += [visitor.post(f"{path}/0/0/copy", to=topic)]
            assert all(each.status == 403 and "Quixote" not in each.html for each in refused)


def _cursor(page: str) -> str:
    return str(re.findall('data-cursor="(.*?)"', page)[0])


def test_an_invalid_rule_prevents_startup() -> None:
    with pytest.raises(ConfigException, match="'pid-5' is not a valid rule"):
        ConsoleConfig.of({"show.patients": "pid-5"})


def test_a_list_of_hidden_fields_prevents_startup() -> None:
    with pytest.raises(ConfigException, match="List the fields to show"):
        ConsoleConfig.of({"mask.patients": "name"})


def test_a_read_only_console_can_page_through_messages_but_not_write(kafka: Kafka) -> None:
    kafka.produce(topic := kafka.topic(), b"older", b"newer")
    with console(kafka.bootstrap, {"read.only": "true"}) as visitor:
        path = f"/topics/{topic}/messages"
        [cursor] = re.findall('data-cursor="(.*?)"', visitor.get(path, limit=1).html)
        assert "older" in visitor.post(path, cursor=cursor).text
        assert visitor.post(f"{path}/0/0/copy", to=topic).status == 403


def test_each_format_in_the_form_produces_the_expected_bytes(visitor: Visitor, kafka: Kafka) -> None:
    topic, hl7 = kafka.topic(), admission().decode().replace("\r", "\r\n")
    texts = {"text": "a\r\nb", "json": '{"a": 1.50}', "hl7": hl7, "base64": "AP8=", "null": "ignored"}
    for name, text in texts.items():
        form = {
            "key_format": "text",
            "value_format": name,
            "value": text,
            "headers": "a=b=c\r\nd\r\ne:base64=AA==",
        }
        assert visitor.post(f"/topics/{topic}/messages/new", **form).status == 303
    records = kafka.read(topic)
    assert [each.value for each in records] == [b"a\nb", b'{"a":1.50}', admission(), b"\0\xff", None]
    assert (records[0].key, records[0].headers) == (None, (("a", b"b=c"), ("d", None), ("e", b"\0")))


@pytest.mark.parametrize(
    ("query", "text"),
    [
        ({"since": "noon"}, "Invalid time"),
        ({"partition": 9}, "The last is 0"),
        ({"cursor": "x"}, "Start again"),
    ],
)
def test_an_invalid_url_is_explained(masked: tuple[Visitor, str], query: dict[str, str], text: str) -> None:
    visitor, path = masked
    assert text in visitor.search(path, **query).text


@pytest.mark.parametrize("header", ["__connect.errors.topic", "__streams.errors.topic", "__dlq.errors.topic"])
def test_a_dead_letter_inherits_the_mask_of_its_original_topic(
    masked: tuple[Visitor, str], kafka: Kafka, header: str
) -> None:
    visitor, path = masked[0], f"/topics/dead{header}/messages"
    visitor.post("/topics", name=f"dead{header}", partitions=1, replicas=1)
    origin = f"{header}={masked[1].split('/')[2]}"
    visitor.post(f"{path}/new", key_format="null", value_format="json", value=SECRET.decode(), headers=origin)
    pages = [visitor.get(path), visitor.get(f"{path}/0/0"), visitor.post(f"{path}/0/0/download")]
    assert all("pulse" in each.html and "Quixote" not in each.html for each in pages)
    assert visitor.search(path, q="Quixote").text == visitor.search(path, q="Sancho").text
    assert visitor.get(f"{path}/0/0/edit").status == 403
    assert visitor.post(f"{path}/0/0/download?bytes").status == 403
    assert visitor.post(f"{path}/0/0/copy", to=kafka.topic()).status == 403


@pytest.mark.parametrize("path", ["/connectors", "/connectors/ward/config"])
def test_a_console_with_masks_cannot_configure_connectors(masked: tuple[Visitor, str], path: str) -> None:
    assert "a connector could copy them" in masked[0].post(path, name="a", config="{}", shown="{}").text


def test_a_console_with_masks_shows_no_connector_form(masked: tuple[Visitor, str]) -> None:
    assert "a connector could copy them" in masked[0].get("/connectors/new/form").text


def test_the_audit_topic_cannot_be_changed_and_attempts_are_audited(kafka: Kafka) -> None:
    kafka.produce(topic := kafka.topic(), b"forged")
    with console(kafka.bootstrap, {"audit.topic": (trail := kafka.topic())}) as visitor:
        form = {"name": trail, "to": trail, "key": "retention.ms", "value": "1"}
        paths = [
            f"{trail}/messages/new",
            f"{trail}/settings",
            f"{trail}/delete",
            f"{topic}/messages/0/0/copy",
        ]
        assert {visitor.post(f"/topics/{each}", **form).status for each in paths} == {403}
    assert sum(b'"error"' in (each.value or b"") for each in kafka.read(trail)) == len(paths)


@pytest.mark.parametrize("key", [b'{"id": 1}', b'{\r\n"id":1}', b""])
@pytest.mark.parametrize("rules", [EVERYTHING, ""])
def test_an_edited_message_keeps_its_key_partition_and_headers(kafka: Kafka, key: bytes, rules: str) -> None:
    topic, headers = kafka.topic(2), (("a=b", b"c"), (" 5%41", None), ("d:base64", b"e"), ('{"f": 1}', None))
    with console(kafka.bootstrap, {"show.*": rules} if rules else {}) as visitor:
        path = f"/topics/{topic}/messages"
        for partition in (0, 1):
            with_cluster(kafka.bootstrap, partial(_write, topic, partition, key, headers))
            visitor.post(f"{path}/new", **_fields(visitor.get(f"{path}/{partition}/0/edit").html))
    found = sorted((each.partition, each.key, each.headers) for each in kafka.read(topic))
    assert found == [(partition, key, headers) for partition in (0, 0, 1, 1)]


def _fields(page: str) -> dict[str, str]:
    fields = re.findall(r'(?s)<textarea name="(\w+)".*?>\n(.*?)</textarea>', page)
    fields += re.findall(r'(?s)<select name="(\w+)">.*?value="(\w+)" selected', page)
    fields += re.findall(r'name="(partition)"[^>]* value="(\d+)"', page)
    return {name: html.unescape(text) for name, text in fields}


def test_a_schema_id_stays_in_its_header_until_another_schema_is_chosen(kafka: Kafka) -> None:
    with schema_registry(kafka, kafka.topic() + "-schemas") as url:
        id_ = SchemaRegistry(url).register_blocking("any", ResolvedSchema("JSON", "{}")).number
        topic, headers = kafka.topic(), ((KEY_HEADER, id_prefix(id_)), (VALUE_HEADER, id_prefix(id_)))
        with_cluster(kafka.bootstrap, partial(_write, topic, 0, b'{"id": 1}', headers))
        with console(kafka.bootstrap, {"schema.registry.url": url}) as visitor:
            form = _fields(visitor.get(f"/topics/{topic}/messages/0/0/edit").html)
            for change in ({}, {"value_format": "schema", "value_schema": "any", "value": "1"}):
                visitor.post(f"/topics/{topic}/messages/new", **(form | change))
    first, same, changed = [(each.key, each.value, each.headers) for each in kafka.read(topic)]
    assert (same, changed) == (first, (first[0], id_prefix(id_) + b"1", headers[:1]))


async def _write(
    topic: str, partition: int, key: bytes, headers: Sequence[Header], cluster: Cluster, value: bytes = b"{}"
) -> None:
    await write_record(
        await Leaders.of(cluster, topic), key=key, value=value, headers=headers, partition=partition
    )


@pytest.mark.parametrize("topic", ["_schemas", "connect-configs"])
def test_a_console_with_masks_cannot_write_schema_or_connector_records(
    masked: tuple[Visitor, str], topic: str
) -> None:
    assert (
        masked[0].post(f"/topics/{topic}/messages/new", key_format="null", value_format="null").status == 403
    )


def test_a_cursor_far_larger_than_its_topic_is_rejected(visitor: Visitor, kafka: Kafka) -> None:
    cursor = Cursor(b"", False, True, {each: Range(0, 0) for each in range(20_000)}, 0)
    assert visitor.post(f"/topics/{kafka.topic()}/messages", cursor=cursor.to_text()).status == 400
