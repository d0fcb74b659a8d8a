"""Browser tests that pages stay current, and say so when a service fails."""

import json
import subprocess
import sys
from pathlib import Path
from threading import Event

import pytest
from playwright.sync_api import Page, expect

from ottla.client.blocking import Producer
from ottla.testing import Kafka
from tests.console.test_access import logged_in
from tests.console.test_limited_users import allow_reading
from tests.overview.letters import write_letters
from tests.support.canned_service import canned_service
from tests.support.console import console
from tests.support.guarded import guarded_broker
from tests.support.http_calls import call
from tests.support.waiting import wait_until
from tests.system.connect.worker_process import WorkerProcess, distributed
from tests.system.console.browser import check_both_languages, check_page

pytestmark = pytest.mark.needs("chromium")


def test_a_failed_connector_leads_from_the_overview_to_its_own_dead_letters(page: Page, kafka: Kafka) -> None:
    dead = kafka.topic()
    write_letters(kafka.bootstrap, dead, None, None)
    write_letters(kafka.bootstrap, dead, None, reader="sink:lab")
    responses = {
        "/": {},
        "/ottla/overview": {"connectors": [{"name": "lab", "type": "sink", "tasks": [{"state": "FAILED"}]}]},
        "/connectors/lab/config": {"errors.deadletterqueue.topic.name": dead},
    }
    with canned_service(responses) as worker, console(kafka.bootstrap, {"connect.url": worker}) as visitor:
        page.goto(visitor.url)
        expect(page.get_by_text("The connector lab has failed.")).to_be_visible()
        check_both_languages(page, "overview-failed-connector")

        page.get_by_role("link", name="lab", exact=True).click()
        check_both_languages(page, "connector-dead-letters")
        page.get_by_role("link", name=f"1 open dead letter in {dead}").click()
        page.get_by_role("button", name="Discard all").click()
        expect(page.get_by_role("dialog")).to_contain_text("This applies to 1 dead letter.")


def test_the_overview_and_the_map_say_that_connect_is_down(page: Page, kafka: Kafka) -> None:
    with canned_service({}) as worker, console(kafka.bootstrap, {"connect.url": worker}) as visitor:
        page.goto(visitor.url)
        expect(page.get_by_text("Kafka Connect is unavailable")).to_be_visible()
        page.goto(f"{visitor.url}/map")
        expect(page.get_by_text("The map has no connectors")).to_be_visible()
        check_both_languages(page, "map-without-connect")


def test_a_page_says_so_when_its_update_gets_no_response(page: Page, url: str) -> None:
    page.add_init_script("AbortSignal.timeout = AbortSignal.timeout.bind(AbortSignal, 1)")
    page.goto(url)
    page.route(f"{url}/", lambda _: None)
    expect(page.get_by_role("alert")).to_contain_text("not responding")


def test_the_overview_and_the_schemas_page_say_that_the_registry_failed(page: Page, kafka: Kafka) -> None:
    responses: dict[str, object] = {}
    with canned_service(responses) as url, console(kafka.bootstrap, {"schema.registry.url": url}) as visitor:
        page.goto(visitor.url)
        expect(page.get_by_text("The schema registry is unavailable")).to_be_visible()
        check_both_languages(page, "overview-failing-registry")

        page.goto(f"{visitor.url}/schemas")
        expect(page.get_by_text("The schema registry failed")).to_be_visible()

        responses["/subjects"] = ["beds-value", "stays-value"]
        responses["/subjects/beds-value/versions/latest"] = {"id": 7, "version": 2, "schema": '"int"'}
        page.reload()
        expect(page.get_by_text("Some subjects could not be loaded: The store is down.")).to_be_visible()
        expect(page.get_by_role("row", name="stays-value")).to_contain_text("Unknown")
        expect(page.get_by_role("row", name="beds-value")).to_contain_text("AVRO")
        check_both_languages(page, "schemas-failing")


def test_the_schemas_page_lists_a_subject_that_is_slow_to_load(page: Page, kafka: Kafka) -> None:
    is_done = Event()
    responses = {"/subjects": ["stays-value"], "/subjects/stays-value/versions/latest": is_done.wait}
    with canned_service(responses) as url, console(kafka.bootstrap, {"schema.registry.url": url}) as visitor:
        try:
            page.goto(f"{visitor.url}/schemas")
            expect(page.get_by_text("Some subjects could not be loaded")).to_be_visible()
            expect(page.get_by_role("link", name="stays-value")).to_be_visible()
        finally:
            is_done.set()


def test_a_retention_preview_says_when_the_records_go(page: Page, kafka: Kafka, url: str) -> None:
    topic = kafka.topic()
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for timestamp_ms in (1, None):
            producer.send(topic, b"1", timestamp_ms=timestamp_ms)
    page.goto(f"{url}/topics/{topic}/settings/preview?key=retention.ms&value=1h")
    expect(page.get_by_text("go within 7 d")).to_be_visible()
    check_both_languages(page, "retention-preview")


def test_a_paused_sink_shows_the_messages_that_wait(page: Page, kafka: Kafka, tmp_path: Path) -> None:
    topic = kafka.topic()
    kafka.produce(topic, b"first")
    config = {
        "connector.class": "FileStreamSink",
        "topics": topic,
        "file": str(tmp_path / "archive"),
        "value.converter": "org.apache.kafka.connect.storage.StringConverter",
    }
    with (
        WorkerProcess(tmp_path, kafka.bootstrap, distributed(topic)).start() as worker,
        console(kafka.bootstrap, {"connect.url": worker.url}) as visitor,
    ):

        def progress() -> list[tuple[int, int | None]]:
            connectors = call(f"{worker.url}/ottla/overview").body["connectors"]
            return [(task["records"], task["lag"]) for sink in connectors for task in sink["tasks"]]

        call(f"{worker.url}/connectors/paused/config", "PUT", config)
        wait_until(progress, equals=[(1, 0)])
        call(f"{worker.url}/connectors/paused/pause", "PUT")
        wait_until(progress, equals=[(1, None)])

        kafka.produce(topic, *[b"later"] * 50)
        page.goto(f"{visitor.url}/connectors")
        expect(page.get_by_role("cell").last).to_have_text("50")
        check_both_languages(page, "connectors-paused")

        show = [sys.executable, "-m", "ottla", "connect", "show", "paused", f"--connect={worker.url}"]
        assert "Lag: 50" in subprocess.check_output(show, text=True)
        assert json.loads(subprocess.check_output([*show, "--json"]))["connectors"][0]["lag"] == 50


def test_the_overview_updates_around_a_focused_link_and_an_open_detail(page: Page, kafka: Kafka) -> None:
    connectors = [{"name": "lab", "state": "FAILED"}]
    with (
        canned_service({"/ottla/overview": {"connectors": connectors}}) as worker,
        console(kafka.bootstrap, {"connect.url": worker}) as visitor,
    ):
        page.goto(visitor.url)
        page.locator(".nodes summary").press("Enter")
        link = page.get_by_role("link", name="lab", exact=True)
        link.focus()

        connectors.insert(0, {"name": "archive", "state": "FAILED"})
        expect(page.get_by_text("The connector archive has failed.")).to_be_visible()
        expect(link).to_be_focused()
        expect(page.locator(".nodes details")).to_have_attribute("open", "")
        expect(page.get_by_text("Updates are paused")).to_be_hidden()

        page.get_by_text("The connector lab has failed.").select_text()
        expect(page.get_by_text("Updates are paused")).to_be_visible()
        check_page(page, "overview-paused")
        page.evaluate("getSelection().removeAllRanges()")
        expect(page.get_by_text("Updates are paused")).to_be_hidden()


def test_a_limited_user_is_told_what_is_hidden(page: Page) -> None:
    with guarded_broker() as (kafka, keys), console("", keys) as anonymous:
        topic = kafka.topic()
        allow_reading(logged_in(anonymous, "root"), "ana", topic)
        allow_reading(logged_in(anonymous, "root"), "anabel", "payroll")

        def open_as(name: str, path: str) -> None:
            page.request.post(f"{anonymous.url}/login", form={"name": name, "password": "secret"})
            page.goto(anonymous.url + path)

        open_as("root", "/access?q=ana")
        page.get_by_role("link", name="Permissions").click()
        expect(page.get_by_text("These ACLs apply to User:ana")).to_be_visible()
        expect(page.get_by_role("table")).to_contain_text(topic)
        expect(page.get_by_role("table")).not_to_contain_text("payroll")
        check_both_languages(page, "permissions")

        producer = Producer(
            bootstrap_servers=kafka.bootstrap, transactional_id="pay", transaction_timeout_ms=600_000
        )
        with producer, producer.transaction():
            producer.send(topic, b"1")
            open_as("ana", "/transactions")
            expect(page.get_by_role("cell", name="Unknown")).to_be_visible()
            check_both_languages(page, "transactions-hidden")
            page.get_by_title("Español").click()
            expect(page.get_by_role("cell", name="Desconocido")).to_be_visible()


def test_a_topic_that_loses_records_to_the_default_week_is_pointed_out(
    page: Page, kafka: Kafka, url: str
) -> None:
    topic = kafka.topic(segment_bytes=2**20)
    for _ in range(3):
        kafka.produce(topic, b"x" * 600_000)

    page.goto(f"{url}/topics/{topic}/settings?q=retention")
    expect(page.get_by_text("No retention time is set")).to_be_visible()
    check_both_languages(page, "default-week-settings")

    page.goto(f"{url}/topics/{topic}/settings/preview?key=retention.ms&value=7d")
    expect(page.get_by_text("no longer keep all their old records")).to_be_visible()
    check_both_languages(page, "default-week-preview")

    page.goto(url)
    expect(page.get_by_text("Nobody chose this retention")).to_be_visible()
    check_both_languages(page, "default-week-hint")
