"""Browser tests for the connector, schema and transaction pages, and for the map."""

import json
import re
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from ottla.client import Producer
from ottla.testing import Kafka
from tests.support.console import console
from tests.support.http_calls import call
from tests.support.oracle.apache_kafka import PREVIOUS
from tests.system.connect.worker_process import WorkerProcess, distributed
from tests.system.console.browser import check_page

pytestmark = pytest.mark.needs("chromium")


def click(page: Page, name: str) -> None:
    page.get_by_role("button", name=name, exact=True).click()


@pytest.mark.parametrize(
    "is_java", [False, pytest.param(True, marks=[pytest.mark.slow, pytest.mark.needs(f"kafka-{PREVIOUS}")])]
)
def test_a_connector_is_managed_and_its_dead_letters_are_found(
    page: Page, kafka: Kafka, tmp_path: Path, is_java: bool
) -> None:
    topic, dead = kafka.topic(), kafka.topic()
    kafka.produce(topic, b'{"pulse": 61}', b"{broken")
    config = {
        "connector.class": "FileStreamSink",
        "topics": topic,
        "file": str(tmp_path / "pulses"),
        "value.converter": "org.apache.kafka.connect.json.JsonConverter",
        "value.converter.schemas.enable": "false",
        "errors.tolerance": "all",
        "errors.deadletterqueue.topic.name": dead,
        "database.password": "tell-nobody",
    }
    with (
        WorkerProcess(tmp_path, kafka.bootstrap, distributed(topic), is_java=is_java).start() as worker,
        console(kafka.bootstrap, {"connect.url": worker.url}) as visitor,
    ):
        page.goto(f"{visitor.url}/connectors")
        page.get_by_role("link", name="Create a connector").click(timeout=60_000)  # imports all plug-ins
        page.get_by_role("link", name="FileStreamSinkConnector").click()
        expect(page.get_by_label("topics", exact=True)).to_be_visible()
        page.get_by_role("link", name="Choose another plug-in").click()
        click(page, "Edit as JSON")
        page.get_by_label("Name").fill("archive <b>")
        page.get_by_label("Configuration").fill(json.dumps(config))
        click(page, "Create")
        expect(page.get_by_text("The connector was created.")).to_be_visible()
        kafka.read(dead, 1, timeout_ms=60_000)
        page.reload()
        expect(
            page.get_by_role("link", name=re.compile(f"1 (open dead letter|message) in {dead}"))
        ).to_be_visible()
        assert "tell-nobody" not in page.content()
        check_page(page, "connector")

        page.get_by_role("link", name="Change").click()
        expect(page.get_by_label("topics", exact=True)).to_have_value(topic)
        assert "tell-nobody" not in page.content()
        check_page(page, "connector-change")
        page.get_by_label("errors.deadletterqueue.topic.replication.factor").fill("-1")
        click(page, "Save")
        expect(page.get_by_role("row", name="replication.factor")).to_contain_text("-1")

        click(page, "Edit as JSON")
        text = page.get_by_role("textbox")
        text.fill(text.input_value().replace('"all"', '"none"'))
        click(page, "Save")
        expect(page.get_by_role("row", name="errors.tolerance")).to_contain_text("none")
        if is_java:
            assert "tell-nobody" in str(worker.request("GET", "/connectors?expand=info"))
        for button, notice in (("Restart", "restarting."), ("Pause", "pausing."), ("Resume", "resuming.")):
            click(page, button)
            expect(page.get_by_text(notice)).to_be_visible()

        for path in ("map", "connectors"):
            page.goto(f"{visitor.url}/{path}")
            check_page(page, path)
        page.get_by_role("link", name="archive <b>").click()
        click(page, "Delete the connector")
        click(page, "Delete")
        expect(page.get_by_text("There are no connectors yet.")).to_be_visible()


def test_a_schema_shows_a_diff_against_the_previous_version(page: Page, url: str, registry: str) -> None:
    fields: list[object] = [{"name": "bed", "type": "int"}]
    for added in ([], [{"name": "ward", "type": "string", "default": "<script>alert(1)</script>"}]):
        schema = json.dumps({"type": "record", "name": "Stay", "fields": [*fields, *added]})
        assert (
            call(f"{registry}/subjects/ward%2Fstays-value/versions", "POST", {"schema": schema}).status == 200
        )
    page.goto(f"{url}/schemas")
    check_page(page, "schemas")
    page.get_by_role("link", name="ward/stays-value").click()
    expect(page.locator("ins")).to_contain_text(['"name": "ward"', "<script>"])
    expect(page.locator("ins .json-string").first).to_have_text('"ward"')
    check_page(page, "schema")
    page.get_by_label("Compared with").select_option("0")
    expect(page.locator("ins")).to_have_count(0)


def test_an_open_transaction_is_shown_and_aborted(page: Page, url: str, kafka: Kafka) -> None:
    topic = kafka.topic()

    async def leave_open() -> Producer:
        producer = Producer(bootstrap_servers=kafka.bootstrap, transactional_id="<i>billing</i>")
        await producer.start()
        producer.begin_transaction()
        await producer.send(topic, b"bill")
        return producer

    producer = kafka._loop.run(leave_open())
    try:
        page.goto(f"{url}/map?q={topic}")
        expect(page.locator(".box.producer .label").first).to_have_text("<i>billing</i>")
        page.goto(f"{url}/transactions")
        expect(page.get_by_role("row", name="<i>billing</i>")).to_contain_text(f"{topic}-0")
        check_page(page, "transactions")
        page.get_by_role("row", name="<i>billing</i>").get_by_role("button").click()
        click(page, "Abort and fence")
        expect(page.get_by_role("row", name="<i>billing</i>")).to_have_count(0)
    finally:
        kafka._loop.submit(producer.close()).exception()
