"""Browser tests for forms: they submit what they show, and say what they don't know."""

import json
from threading import Event

import pytest
from playwright.sync_api import Page, Route, expect

from ottla.client import TopicPartition
from ottla.client.blocking import Admin
from ottla.client.schemas import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema
from ottla.testing import Kafka
from tests.support.canned_service import canned_service
from tests.support.console import console
from tests.support.guarded import guarded_broker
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


def test_the_form_offers_a_schema_for_a_topic_with_a_subject_for_each_record(
    page: Page, url: str, kafka: Kafka, registry: str
) -> None:
    topic = kafka.topic()
    for subject in (f"{topic}-archive-value", f"{topic}-key"):
        SchemaRegistry(registry).register_blocking(subject, ResolvedSchema("AVRO", '"string"'))
    page.goto(f"{url}/topics/{topic}/messages/new")
    expect(page.get_by_label("Value format")).to_have_value("text")

    SchemaRegistry(registry).register_blocking(f"{topic}-ward.Pulse", ResolvedSchema("AVRO", SCHEMA))
    page.reload()
    expect(page.get_by_label("Value format")).to_have_value("schema")
    expect(page.get_by_label("Value schema")).to_have_value(f"{topic}-ward.Pulse")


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


@pytest.mark.parametrize("has_proxy", [False, True], ids=["disconnected", "proxy timeout"])
def test_a_lost_response_says_that_the_message_may_have_been_written(
    page: Page, url: str, kafka: Kafka, has_proxy: bool
) -> None:
    def lose_response(route: Route) -> None:
        route.fetch(max_redirects=0)
        route.fulfill(status=504, body="Gateway Timeout") if has_proxy else route.abort()

    page.goto(f"{url}/topics/{(topic := kafka.topic())}/messages/new")
    page.route("**/messages/new", lose_response)
    page.locator("[name=value]").fill("once")
    page.get_by_role("button", name="Produce").click()
    expect(page.get_by_role("alert")).to_contain_text("the message may have been written")
    assert kafka.read(topic, 1)[0].value == b"once"


def test_a_stray_line_break_in_the_key_and_a_mistyped_header_are_rejected(
    page: Page, url: str, kafka: Kafka
) -> None:
    page.goto(f"{url}/topics/{(topic := kafka.topic())}/messages/new")
    page.locator("[name=key]").press_sequentially("P-42\n")
    page.get_by_label("Headers").fill("ward:ICU")
    for problem, name, correction in (("line break", "key", "P-42"), ("name=text", "headers", "ward=ICU")):
        page.get_by_role("button", name="Produce").click()
        expect(page.get_by_role("alert")).to_contain_text(problem)
        page.locator(f"[name={name}]").fill(correction)

    page.get_by_role("button", name="Produce").click()
    expect(page.get_by_text("at offset 0.")).to_be_visible()
    [record] = kafka.read(topic, 1)
    assert (record.key, record.header("ward")) == (b"P-42", "ICU")


def test_latin_1_hl7_keeps_its_bytes_when_only_the_key_is_edited(page: Page, url: str, kafka: Kafka) -> None:
    message = "MSH|^~\\&|ADT||||20260101||ADT^A01|1|P|2.5\rPID|1||P-42||Muñoz^José\r".encode("latin-1")
    kafka.produce(topic := kafka.topic(), message)
    page.goto(f"{url}/topics/{topic}/messages/0/0/edit")
    page.get_by_label("Key format").select_option("text")
    page.locator("[name=key]").fill("P-42")
    page.get_by_role("button", name="Produce").click()
    expect(page.get_by_text("at offset 1.")).to_be_visible()
    assert kafka.read(topic, 2)[1].value == message


def test_a_schema_error_names_the_field_and_the_pinned_version(
    page: Page, url: str, kafka: Kafka, registry: str
) -> None:
    topic = kafka.topic()
    SchemaRegistry(registry).register_blocking(f"{topic}-value", ResolvedSchema("AVRO", SCHEMA))
    page.goto(f"{url}/topics/{topic}/messages/new")
    page.get_by_role("button", name="Produce").click()
    expect(page.get_by_text("at offset 0.")).to_be_visible()

    page.goto(f"{url}/topics/{topic}/messages/0/0/edit")
    page.locator("[name=value]").fill('{"pulse": 72, "ward": "ICU"}')
    page.get_by_role("button", name="Produce").click()
    expect(page.get_by_role("alert")).to_contain_text("Not in the schema: ward.")
    expect(page.get_by_role("alert")).to_contain_text(f"version 1 of {topic}-value")


def test_editing_a_form_withdraws_its_preview(page: Page, url: str, kafka: Kafka) -> None:
    kafka.produce(topic := kafka.topic(), b"a", b"b", b"c")
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        admin.alter_group_offsets(topic, {TopicPartition(topic, 0): 1})
        page.goto(f"{url}/groups/{topic}/offsets?to=latest")
        confirm = page.get_by_role("button", name="Set these offsets")
        expect(confirm).to_be_visible()

        page.get_by_label("Resume from").select_option("earliest")
        expect(confirm).to_have_count(0)
        check_page(page, "group-reset-edited")

        page.get_by_role("button", name="Preview").click()
        confirm.click()
        expect(page.get_by_text("was reset.")).to_be_visible()
        assert [each.offset for each in admin.fetch_group_offsets(topic).values()] == [0]


def test_a_dialog_keeps_no_password_or_confirmation_for_another_user(page: Page) -> None:
    with guarded_broker() as (_, keys), console("", keys) as visitor:
        page.goto(f"{visitor.url}/access")
        page.get_by_label("Name").fill("root")
        page.get_by_label("Password").press_sequentially("secret\n")
        password = page.get_by_role("dialog").get_by_label("Password", exact=True)

        page.get_by_role("row", name="ana").get_by_role("button", name="New password").click()
        password.fill("for ana")
        page.get_by_role("button", name="Cancel").click()
        page.get_by_role("row", name="root").get_by_role("button", name="New password").click()
        expect(password).to_have_value("")
        page.keyboard.press("Escape")

        page.get_by_role("button", name="Add a user").click()
        page.get_by_role("textbox", name="Name").fill("admin")
        password.press_sequentially("secret\n")
        expect(page.get_by_role("alert")).to_contain_text("probably a super user")
        confirmation = page.get_by_role("dialog").get_by_label("I understand the risk")
        confirmation.check()
        check_page(page, "super-user")
        page.get_by_role("textbox", name="Name").fill("node")
        expect(confirmation).not_to_be_checked()
        expect(page.get_by_role("alert")).to_have_count(0)
