"""The Search page follows a key or a field across topics."""

import html
import json
import re
from pathlib import Path

import pytest

from ottla.client.blocking import Producer
from ottla.testing import Kafka
from tests.console.conftest import Audit
from tests.console.test_access import allow, logged_in
from tests.overview.records.test_exact_matches import HL7, HL7_JSON
from tests.overview.records.topics import T0
from tests.support.console import Visitor, console
from tests.support.guarded import guarded_broker

pytestmark = pytest.mark.integration


def whole_search(visitor: Visitor, query: str) -> str:
    """Request every step, as the page's script does, and return their text."""
    pages = [visitor.get(f"/search?{query}")]
    while cursor := re.search('data-cursor="([^"]*)" data-remaining="1"', pages[-1].html):
        pages.append(visitor.post(f"/search?{query}", cursor=cursor[1]))
    return " ".join(page.text for page in pages)


def test_a_search_shows_the_last_hour_across_topics(visitor: Visitor, kafka: Kafka) -> None:
    orders, failed = kafka.topic(), kafka.topic()
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send(orders, "too old", key="p-hour", timestamp_ms=T0 - 1)
        producer.send(orders, "ordered", key="p-hour")
        producer.send(orders, "another patient", key="p-hour2")
        producer.send(failed, "rejected", key='"p-hour"', headers={"__connect.errors.topic": orders})
    text = whole_search(visitor, f"topics={orders},{failed}&key=p-hour")
    assert f"{orders} p-hour ordered" in text
    assert re.search(f"{failed} .*Dead letter rejected", text)
    assert not re.search("too old|another patient", text)
    assert '"p-hour"' in visitor.get(f"/dead-letters/{failed}").text


def test_each_link_of_an_old_message_finds_that_message(visitor: Visitor, kafka: Kafka) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send(topic := kafka.topic(), '{"a": {"b": ["x&y", 1.50]}}', key='"k 1"', timestamp_ms=T0 - 1)
    links = re.findall(r'href="(/search\?.*?)"', visitor.get(f"/topics/{topic}/messages/0/0").html)
    assert len(links) == 3
    for link in links:
        assert "1 message" in visitor.get(f"{html.unescape(link)}&topics={topic}").text


def test_an_hl7_row_shows_a_summary_or_the_chosen_columns(visitor: Visitor, kafka: Kafka) -> None:
    kafka.produce(topic := kafka.topic(), HL7, HL7_JSON)
    path = f"/topics/{topic}/messages"
    assert visitor.get(path).text.count("MSH-9 ORU^R01 MSH-10 c7 PID-3.1 P-42") == 2
    assert visitor.get(path, fields="OBX-3.2", where="PID-3.1=77").text.count("Potassium , Sodium") == 2
    assert "0 messages" in visitor.get(f"{path}?where=PID-3.1=7&where=PID-3.1=77").text
    assert "No scanned message contains the field ward." in visitor.get(path, where="ward=A").text
    assert visitor.get("/search", where="a[0]=1").status == 400


def test_a_hidden_key_is_neither_listed_nor_found(kafka: Kafka) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send(failed := kafka.topic(), HL7, key="Quixote", headers={"__connect.errors.topic": "lab"})
    with console(kafka.bootstrap, {f"show.{failed}": "*,key", "show.lab": "MSH-9"}) as visitor:
        for path in (f"/dead-letters/{failed}", f"/search?topics={failed}"):
            page = visitor.get(path)
            assert "•••" in page.text
            assert not re.search("Quixote|>P-42", page.html)
        right, wrong = (visitor.get("/search", topics=failed, key=key).text for key in ("Quixote", "Sancho"))
        assert right == wrong


def test_a_search_uses_the_users_permissions_and_audits_each_topic(tmp_path: Path, audit: Audit) -> None:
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
        text = whole_search(logged_in(anonymous, "ana"), "key=Quixote")
    assert "readable Quixote" in text
    assert "described: Not searched, because you don't have the Read permission." in text
    assert "concealed" not in text
    searches = {
        (entry["topic"], "error" in entry) for entry in audit() if entry["action"] == "messages.search"
    }
    assert searches == {("readable", False), ("unmatched", False), ("described", True)}
    assert "Quixote" not in json.dumps(audit())
