"""Browser tests for creating connectors with the generated form."""

import json
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from paho.mqtt import publish
from playwright.sync_api import Locator, Page, expect

from ottla.testing import Kafka
from tests.support.console import console
from tests.support.waiting import wait_until
from tests.system.connect.worker_process import WorkerProcess, distributed
from tests.system.connectors.mosquitto import Mosquitto
from tests.system.console.browser import check_page

pytestmark = pytest.mark.needs("chromium")


@pytest.fixture(scope="module")
def directory(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("worker")


@pytest.fixture(scope="module")
def worker(kafka: Kafka, directory: Path) -> Iterator[WorkerProcess]:
    with WorkerProcess(directory, kafka.bootstrap, distributed("forms")).start() as running:
        yield running


@pytest.fixture(scope="module")
def url(kafka: Kafka, worker: WorkerProcess) -> Iterator[str]:
    with console(kafka.bootstrap, {"connect.url": worker.url}) as visitor:
        yield visitor.url


def field(page: Page, name: str) -> Locator:
    return page.locator("#connector-form").get_by_label(name, exact=True)


def fill_form(page: Page, url: str, plugin: str, values: dict[str, str]) -> None:
    page.goto(f"{url}/connectors/new/form", timeout=60_000)
    page.get_by_role("link", name=plugin).click()
    page.get_by_text("Common", exact=True).click()
    for name, value in values.items():
        if field(page, name).evaluate("input => input.tagName") == "SELECT":
            field(page, name).select_option(value)
        else:
            field(page, name).fill(value)


@pytest.mark.slow
@pytest.mark.needs("mosquitto")
def test_an_mqtt_source_and_a_sql_sink_are_created_without_typing_json(
    page: Page, url: str, kafka: Kafka, directory: Path
) -> None:
    topic = kafka.topic()
    with Mosquitto(directory) as server, closing(sqlite3.connect(directory / "ward.db")) as database:
        database.execute("CREATE TABLE pulse (bpm INTEGER)")
        publish.single("ward/7", '{"bpm": 72}', qos=1, retain=True, hostname="127.0.0.1", port=server.port)
        source = {
            "Name": "monitors",
            "mqtt.server.uri": server.uri,
            "mqtt.topics": "ward/+",
            "kafka.topic": topic,
            "mqtt.payload.format": "text",
        }
        fill_form(page, url, "MqttSourceConnector", source)
        page.get_by_role("button", name="Create").click()
        expect(page.get_by_text("The connector was created.")).to_be_visible()

        sink = {
            "Name": "pulses",
            "connection.url": f"jdbc:sqlite:{directory / 'ward.db'}",
            "topics": topic,
            "table.name.format": "pulse",
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
        }
        fill_form(page, url, "JdbcSinkConnector", sink)
        page.get_by_label("Additional settings").fill("value.converter.schemas.enable=false")
        page.get_by_role("button", name="Create").click()
        wait_until(lambda: database.execute("SELECT bpm FROM pulse").fetchone(), equals=(72,), timeout_s=90)


def test_errors_appear_next_to_their_fields_and_the_input_is_kept(page: Page, url: str) -> None:
    values = {"Name": "wrong", "topics": "pulse", "tasks.max": "many", "connection.password": "tell-nobody"}
    fill_form(page, url, "JdbcSinkConnector", values)
    page.get_by_text("Common", exact=True).click()  # an error must reopen its group
    page.get_by_role("button", name="Create").click()
    expect(field(page, "connection.url")).to_be_focused()
    expect(field(page, "tasks.max").locator("..").get_by_role("alert")).to_contain_text("many")
    expect(field(page, "connection.password")).to_have_value("tell-nobody")
    expect(field(page, "connection.password")).to_have_attribute("type", "password")
    check_page(page, "connector-form")


def test_the_json_view_contains_only_what_was_entered(page: Page, url: str) -> None:
    fill_form(page, url, "JdbcSinkConnector", {"topics": "pulse"})
    page.get_by_label("Additional settings").fill("a = b=c\n\n")
    page.get_by_role("button", name="Edit as JSON").click()
    shown = json.loads(page.get_by_role("dialog").get_by_label("Configuration").input_value())
    assert shown == {
        "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector",
        "topics": "pulse",
        "a": "b=c",
    }


def test_the_plugin_list_is_accessible_and_fits_a_phone(page: Page, url: str) -> None:
    page.goto(f"{url}/connectors/new/form", timeout=60_000)
    check_page(page, "connector-plugins")

    expect(page.get_by_text("Receives HL7 v2 messages over MLLP.")).to_be_visible()


def test_fixed_choices_are_dropdowns_and_rare_settings_are_collapsed(page: Page, url: str) -> None:
    page.goto(f"{url}/connectors/new/form?plugin=JdbcSinkConnector", timeout=60_000)

    expect(field(page, "insert.mode").get_by_role("option")).to_contain_text(["Default (insert)", "upsert"])
    expect(field(page, "delete.cascade.tables")).to_be_hidden()
    page.get_by_text("Advanced", exact=True).click()
    expect(field(page, "delete.cascade.tables")).to_be_visible()


@pytest.mark.slow
def test_editing_keeps_secrets_and_settings_that_the_form_cannot_show(
    page: Page, url: str, worker: WorkerProcess, directory: Path
) -> None:
    note = {"transforms": "note", "transforms.note.type": "InsertField$Value"}
    note |= {"transforms.note.static.field": "note", "transforms.note.static.value": "two\nlines"}
    login = {"connection.url": f"jdbc:sqlite:{directory}/edited.db", "connection.password": "tell-nobody"}
    worker.put("edited", "JdbcSinkConnector", topics="none", **login, **note)

    page.goto(f"{url}/connectors/edited/config", timeout=60_000)
    assert "tell-nobody" not in page.content()
    page.get_by_text("Common", exact=True).click()
    field(page, "tasks.max").fill("many")
    page.get_by_role("button", name="Save").click()
    expect(field(page, "tasks.max").locator("..").get_by_role("alert")).to_contain_text("many")

    field(page, "tasks.max").fill("2")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("The configuration was saved.")).to_be_visible()

    config = worker.request("GET", "/connectors/edited/config")[1]
    assert config.items() >= (note | {"tasks.max": "2"}).items()
    validation = worker.request(
        "PUT", "/connector-plugins/JdbcSinkConnector/config/validate?compare=true", config | login
    )[1]
    assert validation["comparison"]["changed"] == []
    worker.request("DELETE", "/connectors/edited")
