"""Browser tests for forms: they submit what they show, and say what they don't know."""

import json
from threading import Event

import pytest
from playwright.sync_api import Page, expect

from ottla.client.schemas import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema
from ottla.testing import Kafka
from tests.support.canned_service import canned_service
from tests.support.console import console
from tests.system.console.browser import check_page

pytestmark = pytest.mark.needs("chromium")
SCHEMA = json.dumps({"type": "record", "name": "Pulse", "fields": [{"name": "pulse", "type": "int"}]})


def test_the_first_form_of_a_new_console_has_the_topics_schema(
    page: Page, kafka: Kafka, registry: str
) -> None:
    topic = kafka.topic()
    SchemaRegistry(registry).register_blocking(f"{topic}-value", ResolvedSchema("AVRO", SCHEMA))
    with console(kafka.bootstrap, {"schema.registry.url": registry}) as visitor:
        page.goto(f"{visitor.url}/topics/{topic}/messages/new")
        expect(page.get_by_label("Value format")).to_have_value("schema")
        expect(page.get_by_label("Key format")).to_have_value("text")


def test_the_form_waits_for_a_slow_registry(page: Page, kafka: Kafka) -> None:
    def slow_versions() -> list[int]:
        Event().wait(1.5)
        return [1]

    topic = kafka.topic()
    with (
        canned_service({f"/subjects/{topic}-value/versions": slow_versions}) as registry,
        console(kafka.bootstrap, {"schema.registry.url": registry}) as visitor,
    ):
        page.goto(f"{visitor.url}/topics/{topic}/messages/new")
        expect(page.get_by_label("Value format")).to_have_value("schema")


@pytest.mark.parametrize("hangs", [False, True], ids=["failing", "hanging"])
def test_the_user_chooses_the_formats_if_the_schema_is_unknown(page: Page, kafka: Kafka, hangs: bool) -> None:
    topic, released = kafka.topic(), Event()
    responses = {f"/subjects/{topic}-value/versions": lambda: released.wait(30)} if hangs else {}
    with (
        canned_service(responses) as registry,
        console(kafka.bootstrap, {"schema.registry.url": registry}) as visitor,
    ):
        page.goto(f"{visitor.url}/topics/{topic}/messages/new")
        released.set()
        expect(page.get_by_text("didn't say whether this topic has a schema")).to_be_visible()
        page.get_by_label("Key format").select_option("null")
        page.locator("[name=value]").fill('{"pulse": 72}')
        page.get_by_role("button", name="Produce").click()
        expect(page.get_by_role("alert")).to_have_text("Choose a format.")
        check_page(page, "message-form-unknown-schema")

        page.get_by_label("Value format").select_option("json")
        page.get_by_role("button", name="Produce").click()
        expect(page.get_by_text("at offset 0.")).to_be_visible()
