"""The Search page follows a key or a field across topics."""

import html
import json
import re
import struct
from contextlib import suppress
from pathlib import Path

import pytest

from ottla.client.blocking import Producer
from ottla.client.schemas import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema
from ottla.client.serdes.schema_ids import id_prefix
from ottla.overview.records.scanning.cursor import Cursor, Range, TimelineCursor
from ottla.testing import Kafka, schema_registry
from tests.console.conftest import Audit
from tests.console.test_access import allow, logged_in
from tests.overview.records.matching.test_exact_matches import HL7, HL7_JSON
from tests.overview.records.topics import T0
from tests.support.console import Visitor, console
from tests.support.guarded import guarded_broker

pytestmark = pytest.mark.integration


def test_a_search_shows_the_last_hour_across_topics(visitor: Visitor, kafka: Kafka) -> None:
    orders, failed = kafka.topic(), kafka.topic()
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send(orders, "too old", key="p-hour", timestamp_ms=T0 - 1)
        producer.send(orders, "ordered", key="p-hour")
        producer.send(orders, "another patient", key="p-hour2")
        producer.send(failed, "rejected", key='"p-hour"', headers={"__connect.errors.topic": orders})
    text = visitor.search("/search", topics=f"{orders},{failed}", key="p-hour").text
    assert f"{orders} p-hour ordered" in text
    assert re.search(f"{failed} .*Dead letter rejected", text)
    assert not re.search("too old|another patient", text)
    assert '"p-hour"' in visitor.get(f"/dead-letters/{failed}").text


@pytest.mark.parametrize("page", ["/search", "/topics/{}/messages"])
def test_a_get_with_a_filter_reads_no_records(
    visitor: Visitor, kafka: Kafka, audit: Audit, page: str
) -> None:
    kafka.produce(topic := kafka.topic(), b"first", b"second")
    cursor = Cursor(b"", False, True, {0: Range(0, 2)}, 2)
    resumed = (TimelineCursor(T0, {topic: cursor}) if page == "/search" else cursor).to_text()
    filters = {"fields": "first", "since": "1h", "until": "1m", "partition": "0", "offset": "1"}

    for name, value in filters.items():
        for position in ("", "start", resumed):
            shown = visitor.get(page.format(topic), cursor=position, **{name: value})
            assert (shown.status, shown.row_count) == (200, 0)
            assert f'data-cursor="{position or "start"}" data-remaining="1"' in shown.html
    assert audit() == []


@pytest.mark.parametrize("page", ["/search", "/topics/{}/messages"])
@pytest.mark.parametrize("name", ["word", "q", "key", "value", "header", "where", "patient"])
def test_a_term_or_unknown_parameter_in_a_url_shows_a_notice_and_no_records(
    visitor: Visitor, kafka: Kafka, audit: Audit, page: str, name: str
) -> None:
    kafka.produce(topic := kafka.topic(), b"first")
    path = page.format(topic)
    export = path.removesuffix("/messages") + "/export"
    refused = [visitor.get(f"{path}?{name}=a=1"), visitor.search(path, patient="1")]
    refused += [visitor.post(f"{each}?{name}=a=1", cursor="start") for each in (path, export)]
    assert all(each.status == 400 and "nothing was searched" in each.text for each in refused)
    assert visitor.get(path, filtered="yes").row_count == 0
    assert audit() == []


def test_until_ends_the_period_and_must_follow_from(visitor: Visitor, kafka: Kafka) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        topic = kafka.topic()
        for minutes in (61, 59, 1, 0):
            producer.send(topic, "a", timestamp_ms=T0 - minutes * 60_000)
    assert visitor.search("/search", topics=topic, until=T0).row_count == 2
    assert "Until must be later than From." in visitor.search("/search", since=T0, until=T0 - 1).text


def test_a_list_with_until_does_not_count_later_messages_as_its_total(visitor: Visitor, kafka: Kafka) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        topic = kafka.topic()
        for number in range(200):
            producer.send(topic, "a", timestamp_ms=T0 + number)
    listed = visitor.search(f"/topics/{topic}/messages", until=T0 + 120, order="oldest")
    assert listed.row_count == 120
    assert "in total" not in listed.text


def test_an_export_has_the_rows_of_the_timeline_with_masks_and_is_audited(
    kafka: Kafka, tmp_path: Path, audit: Audit
) -> None:
    topics = sorted([kafka.topic(), kafka.topic()])
    for topic in topics:
        kafka.produce(topic, b'{"id": "P-42", "name": "Quixote"}', b'{"id": "P-420"}')
    filters = {"topics": ",".join(topics), "word": "P-42"}
    with console(kafka.bootstrap, {"show.*": "id", "audit.file": str(tmp_path / "audit")}) as visitor:
        [first] = re.findall('data-first="([^"]+)"', visitor.search("/search", **filters).html)
        kafka.produce(topics[0], b'{"id": "P-42"}')
        exported = visitor.post("/search/export", cursor=first, **filters).html
    state, *lines = map(json.loads, exported.splitlines())
    assert not state["cursor"]
    assert [(line["topic"], line["offset"]) for line in lines] == [(topic, 0) for topic in topics]
    assert "Quixote" not in exported
    exports = [(each["topic"], each["count"]) for each in audit() if each["action"] == "messages.export"]
    assert exports == [(topic, 1) for topic in topics]


@pytest.mark.parametrize("page", ["/search#topics={}", "/topics/{}/messages#order=oldest"])
def test_aborted_and_open_messages_are_marked(visitor: Visitor, kafka: Kafka, page: str) -> None:
    kafka.produce(topic := kafka.topic(), b"m0")
    with Producer(bootstrap_servers=kafka.bootstrap, transactional_id=topic) as producer:
        with suppress(LookupError), producer.transaction():
            producer.send(topic, "m1")
            producer.flush()
            raise LookupError
        with producer.transaction():
            producer.send(topic, "m2")
        with producer.transaction():
            producer.send(topic, "m3")
            producer.flush()
            text = visitor.search(page.format(topic), uncommitted="yes").text
            exported = visitor.post(f"/topics/{topic}/export", uncommitted="yes", order="oldest").html

    states = re.findall(r"no key (.*?) ?m\d", text)
    assert states == ["", "Aborted", "", "Waiting on a transaction"]
    lines = map(json.loads, exported.splitlines()[1:])
    assert [line.get("transaction") for line in lines] == [None, "aborted", None, "open"]


def test_avro_floats_and_decimals_are_found_as_people_write_them(kafka: Kafka) -> None:
    decimal = {"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 2}
    types = {"temp": ["null", "float"], "dose": ["null", decimal], "code": "string"}
    fields = [{"name": name, "type": type_} for name, type_ in types.items()]
    schema = ResolvedSchema("AVRO", json.dumps({"type": "record", "name": "V", "fields": fields}))
    data = b"\2" + struct.pack("<f", 36.6) + b"\2\4" + (1250).to_bytes(2) + b"\x0c250.00"
    with schema_registry(kafka, kafka.topic() + "-schemas") as url:
        id_ = SchemaRegistry(url).register_blocking("vitals", schema).number
        kafka.produce(topic := kafka.topic(), id_prefix(id_) + data)
        with console(kafka.bootstrap, {"schema.registry.url": url}) as visitor:
            path = f"/topics/{topic}/messages"
            assert "36.599" not in visitor.get(path).text
            for found in ("temp=36.6", "temp=36.60", "dose=12.5", "dose=12.50", "dose=12.500", "code=250.00"):
                assert visitor.search(path, where=found).row_count == 1, found
            for other in ("temp=36.5", "dose=12", "code=250.0"):
                assert visitor.search(path, where=other).row_count == 0, other


def test_the_fields_table_lists_every_name_and_its_links_find_the_message(
    visitor: Visitor, kafka: Kafka
) -> None:
    names = ["icd-10", "blood type", "header:a", "año", "a.b", "c[0]", "d=e"]
    kafka.produce(topic := kafka.topic(), json.dumps(dict.fromkeys(names, "x")).encode())
    page = visitor.get(f"/topics/{topic}/messages/0/0").html
    assert re.findall(r'<th scope="row"><code>\.?(.*?)</code>', page) == names
    links = re.findall(r'href="(/search\?.*?)"', page)
    assert [visitor.search(html.unescape(link), topics=topic).row_count for link in links] == [1] * 4


def test_a_search_without_parameters_reads_nothing_but_one_without_a_term_does(
    visitor: Visitor, kafka: Kafka, audit: Audit
) -> None:
    kafka.produce(topic := kafka.topic(), b"anything")
    assert "Type an id and choose a period." in visitor.search("/search").text
    assert audit() == []
    assert visitor.search("/search", topics=topic).row_count == 1


def test_every_link_for_an_old_message_finds_that_message(visitor: Visitor, kafka: Kafka) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send(topic := kafka.topic(), '{"a": {"b": ["x&y", 1.50]}}', key='"k 1"', timestamp_ms=T0 - 1)
    links = re.findall(r'href="(/search\?.*?)"', visitor.get(f"/topics/{topic}/messages/0/0").html)
    assert len(links) == 3
    for link in links:
        assert visitor.search(f"{html.unescape(link)}&topics={topic}").row_count == 1


def test_an_hl7_row_shows_a_summary_or_the_chosen_columns(visitor: Visitor, kafka: Kafka) -> None:
    kafka.produce(topic := kafka.topic(), HL7, HL7_JSON)
    path = f"/topics/{topic}/messages"
    assert visitor.get(path).text.count("MSH-9 ORU^R01 MSH-10 c7 PID-3.1 P-42") == 2
    assert visitor.search(path, fields="OBX-3.2", where="PID-3.1=77").text.count("Potassium , Sodium") == 2
    assert visitor.search(f"{path}#where=PID-3.1=7&where=PID-3.1=77").row_count == 0
    assert "No scanned message contains the field ward." in visitor.search(path, where="ward=A").text
    assert visitor.search("/search", where="a[0]=1").status == 400


def test_the_main_search_box_highlights_a_word_wherever_it_appears(visitor: Visitor, kafka: Kafka) -> None:
    topic = kafka.topic()
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send(topic, "in the key", key="P-42")
        producer.send(topic, "in a header", headers={"patient": "P-42"})
        for value in (HL7, b"\xff\x02P-42", json.dumps({"scan": "a" * 30_000, "note": "\nP-42"}), "P-420"):
            producer.send(topic, value)

    page = visitor.search("/search", topics=topic, word=" P-42 ")
    assert page.row_count == 5
    assert page.html.count("<mark>P-42</mark>") == 5


def test_topics_are_counted_for_the_period_and_can_be_excluded(visitor: Visitor, kafka: Kafka) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send("ward-vitals", "too old", timestamp_ms=T0 - 60_000)
        for topic in ("ward-vitals", "ward-vitals", "ward-vitals-alarms", "ward-bills"):
            producer.send(topic, f"from {topic}")

    page = visitor.search("/search", topics="ward-*", exclude="ward-vitals*")
    assert "ward-vitals 2 ward-bills 1 ward-vitals-alarms 1" in page.text
    assert re.findall(r'value="(ward-\S+)" checked', page.html) == ["ward-bills"]
    assert "Excluded topics: ward-vitals, ward-vitals-alarms." in page.text
    assert re.findall(r"from (ward\S+)", page.text) == ["ward-bills"]
    assert "ward-vitals 3" in visitor.search("/search", topics="ward-*", period="24h").text
    assert "ward-vitals 1" in visitor.search("/search", topics="ward-*", period="24h", until=T0).text


@pytest.mark.parametrize(
    ("address", "name", "error"),
    [
        ("/search#where=a=1&where=a[0]=1", "where", "Invalid field path"),
        ("/search#until=noon", "until", "Invalid time"),
        ("/search#topics=a,", "topics", "Invalid topic list"),
        ("/search#topics=a&exclude=*", "exclude", "All selected topics are excluded"),
        ("/search#fields=*" + ",*" * 20, "fields", "Choose at most 20 columns"),
        ("/search#" + "where=a=1&" * 21, "where", "Use at most 20 conditions"),
        ("/search#exclude=a*" + ",a*" * 20, "exclude", "List at most"),
        ("/search#topics=a" + ",a" * 500, "topics", "List at most"),
        ("/topics/t/messages#fields=*" + ",*" * 20, "fields", "Choose at most 20 columns"),
    ],
    ids=lambda text: text[:30],
)
def test_a_filter_error_is_shown_next_to_its_field(
    visitor: Visitor, address: str, name: str, error: str
) -> None:
    page = visitor.search(address)
    assert page.status == 400
    assert re.search(f'<input name="{name}"[^>]*aria-invalid="true"><small[^>]*>{error}', page.html)


@pytest.mark.parametrize(("topics", "partitions"), [(10_001, 0), (2, 25_001)])
def test_a_cursor_with_too_many_topics_or_partitions_is_rejected(
    visitor: Visitor, topics: int, partitions: int
) -> None:
    cursor = Cursor(b"", False, True, dict.fromkeys(range(partitions), Range(0, 1)), 0)
    forged = TimelineCursor(0, {f"t{at}": cursor for at in range(topics)})
    assert visitor.post("/search", cursor=forged.to_text()).status == 400


def test_a_hidden_key_is_neither_listed_nor_found(kafka: Kafka) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send(failed := kafka.topic(), HL7, key="Quixote", headers={"__connect.errors.topic": "lab"})
    with console(kafka.bootstrap, {f"show.{failed}": "*,key", "show.lab": "MSH-9"}) as visitor:
        for path in (f"/dead-letters/{failed}", f"/search#topics={failed}"):
            page = visitor.search(path)
            assert "•••" in page.text
            assert not re.search("Quixote|>P-42", page.html)
        right, wrong = (
            visitor.search("/search", topics=failed, key=key).text for key in ("Quixote", "Sancho")
        )
        assert right == wrong


def test_a_search_runs_with_user_permissions_and_audits_each_topic(tmp_path: Path, audit: Audit) -> None:
    with (
        guarded_broker() as (_, settings),
        console("", settings | {"audit.file": str(tmp_path / "audit")}) as anonymous,
    ):
        root = logged_in(anonymous, "root")
        for topic in ("readable", "unmatched", "described", "concealed", "concealed-changelog"):
            root.post("/topics", name=topic, partitions=1, replicas=1)
            key = "Sancho" if topic == "unmatched" else "Quixote"
            root.post(f"/topics/{topic}/messages/new", key_format="text", key=key, value_format="null")
        allow(root, "READ", "readable")
        allow(root, "READ", "unmatched")
        allow(root, "DESCRIBE", "described")
        ana = logged_in(anonymous, "ana")
        text = ana.search("/search#word=Quixote").text + ana.search("/search#word=Quixote&exclude=con*").text
        forged = {f"forged-{at}": Cursor(b"", False, True, {0: Range(0, 1)}, 0) for at in range(200)}
        ana.post("/search", cursor=TimelineCursor(0, forged).to_text())
    assert "readable Quixote" in text
    assert "described: Not searched, because you don't have the Read permission." in text
    assert "concealed" not in text
    searches = [entry for entry in audit() if entry["action"] == "messages.search"]
    assert {entry["topic"] for entry in searches if "error" not in entry} == {"readable", "unmatched"}
    denials = [(entry["topics"][0], entry["topic_count"]) for entry in searches if "error" in entry]
    assert denials == [("described", 1), ("described", 1), ("forged-0", 200)]
    assert "Quixote" not in json.dumps(audit())
