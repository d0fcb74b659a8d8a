"""Browser tests for the message pages."""

import json
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from playwright.sync_api import Page, Route, expect

from ottla.client.blocking import Producer
from ottla.client.schemas import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema
from ottla.testing import Kafka
from tests.schemas.hl7_samples import admission
from tests.support.console import console
from tests.system.console.browser import check_page

pytestmark = pytest.mark.needs("chromium")
SCRIPT = "<script>alert(1)</script><img src=x onerror=alert(2)>"
NAMES = ["Ana Ruiz", "Jane Doe", "Zoë Müller", "Li Wei"]


def vitals(number: int) -> bytes:
    patient = {"id": f"p{number:04}", "name": NAMES[number % 4]}
    value = {"patient": patient, "pulse": 60 + number % 37, "spo2": 97.5, "ward": "ICU", "alarm": False}
    return json.dumps(value).encode()


@pytest.fixture(scope="module")
def topic(kafka: Kafka) -> str:
    name = kafka.topic(3)
    kafka.produce(name, *map(vitals, range(115)), key=b"bed-12", partition=0)
    kafka.produce(name, admission(), b"monitor restarted", bytes(range(40)), None, key=b"bed-7", partition=1)
    return name


@pytest.fixture
def masked(kafka: Kafka) -> Iterator[str]:
    with console(kafka.bootstrap, {"show.*": "pulse, PV1"}) as visitor:
        yield visitor.url


def test_a_word_search_finds_a_message_and_its_row_can_be_expanded(page: Page, url: str, topic: str) -> None:
    page.goto(f"{url}/topics/{topic}/messages")
    rows = page.locator(".row")
    expect(rows).to_have_count(50)
    check_page(page, "messages")
    page.get_by_role("link", name="Show more").click()
    expect(rows).to_have_count(100)
    page.get_by_role("searchbox").fill("P0002")
    page.keyboard.press("Enter")
    expect(page.locator("mark")).to_have_text(["p0002"])
    page.get_by_role("button", name="Show offset 2 of partition 0").press("Enter")
    expect(page.get_by_role("group", name="Value")).to_contain_text('"name": "Zoë Müller"')
    check_page(page, "messages-search")


@pytest.mark.slow
def test_reading_starts_at_an_offset_or_a_local_time(page: Page, url: str, topic: str) -> None:
    page.goto(f"{url}/topics/{topic}/messages")
    page.get_by_text("Filter by time").click()
    page.get_by_label("From offset").fill("113")
    page.get_by_label("From (Europe/Madrid)").fill("2020-01-02T03:04")
    page.get_by_role("button", name="Apply").click()
    expect(page.locator(".row > td:last-child")).to_have_text(["113", "114"])
    expect(page.get_by_label("From (Europe/Madrid)")).to_have_value("2020-01-02T03:04")
    page.get_by_label("Until").fill("2021-01-01T00:00")
    page.keyboard.press("Enter")
    expect(page.get_by_text("No matching messages.")).to_be_visible()
    check_page(page, "messages-filters")


@pytest.mark.slow
def test_a_long_search_shows_its_progress_and_can_be_stopped(page: Page, url: str, topic: str) -> None:
    """The first step gets no response."""
    page.route(
        "**/messages",
        lambda route: None if "cursor=" in (route.request.post_data or "") else route.fallback(),
    )
    page.goto(f"{url}/topics/{topic}/messages#q=pulse")
    expect(page.get_by_role("progressbar")).to_be_visible()
    check_page(page, "messages-searching")
    page.get_by_role("button", name="Stop").click()
    expect(page.get_by_role("progressbar")).to_be_hidden()
    page.unroute_all()
    page.get_by_role("link", name="Search further").click()
    expect(page.locator(".row")).to_have_count(50)


@pytest.mark.slow
def test_the_live_view_shows_new_messages_even_after_a_pause(page: Page, url: str, kafka: Kafka) -> None:
    page.goto(f"{url}/topics/{(topic := kafka.topic())}/messages")
    expect(page.get_by_text("There are no messages to show.")).to_be_visible()
    check_page(page, "messages-empty")
    page.get_by_role("radio", name="Live").click()
    page.get_by_role("button", name="Pause").click()
    kafka.produce(topic, b"first", b"second")
    page.get_by_role("button", name="Resume").click()
    expect(page.locator(".row > .value")).to_have_text(["second", "first"])
    check_page(page, "messages-live")


@pytest.mark.slow
def test_a_topic_page_with_many_partitions_loads_its_rows_lazily(page: Page, url: str, kafka: Kafka) -> None:
    kafka.produce(topic := kafka.topic(510), b"only", partition=505)
    page.goto(f"{url}/topics/{topic}/messages")
    expect(page.locator(".row > .value")).to_have_text(["only"])


@pytest.mark.slow
def test_an_export_contains_all_matches(page: Page, url: str, topic: str) -> None:
    page.goto(f"{url}/topics/{topic}/messages#q=pulse&order=oldest")
    with page.expect_download() as download:
        page.get_by_role("button", name="Export").click()
    lines = Path(download.value.path()).read_text().splitlines()
    assert [json.loads(each)["value"] for each in lines] == [json.loads(vitals(each)) for each in range(115)]
    check_page(page, "messages-export")


def test_a_message_can_be_downloaded_from_its_row(page: Page, url: str, topic: str) -> None:
    page.goto(f"{url}/topics/{topic}/messages#partition=1&value=monitor")
    page.locator(".toggle").click()
    with page.expect_download() as download:
        page.get_by_role("button", name="Download the value's bytes").click()
    assert download.value.suggested_filename == f"{topic}-1-1.bin"
    assert Path(download.value.path()).read_bytes() == b"monitor restarted"


def test_a_message_can_be_produced_with_a_schema_and_then_resent(
    page: Page, url: str, kafka: Kafka, registry: str
) -> None:
    schema = {"type": "record", "name": "V", "fields": [{"name": "pulse", "type": ["null", "int"]}]}
    topic = kafka.topic()
    SchemaRegistry(registry).register_blocking(f"{topic}-value", ResolvedSchema("AVRO", json.dumps(schema)))
    page.goto(f"{url}/topics/{topic}/messages")
    page.get_by_role("link", name="Produce a message").click()
    expect(page.get_by_label("Value format")).to_have_value("schema")
    expect(page.locator("[name=value]")).to_have_value('{\n  "pulse": 0\n}')
    page.locator("[name=key]").fill(SCRIPT)
    page.locator("[name=headers]").fill(f"ward=ICU\n<b>={SCRIPT}")
    page.locator("[name=value]").fill('{"pulse": "fast"}')
    page.get_by_role("button", name="Produce").click()
    expect(page.get_by_role("alert")).to_contain_text("pulse must be null or an integer.")
    check_page(page, "message-form")
    page.locator("[name=value]").fill('{"pulse": 72}')
    page.get_by_role("button", name="Produce").click()
    expect(page.get_by_role("heading", name="Value Avro")).to_be_visible()
    expect(page.get_by_text(SCRIPT)).to_have_count(2)
    check_page(page, "message")
    page.get_by_role("button", name="Produce again").click()
    check_page(page, "message-again")
    page.keyboard.press("Enter")
    expect(page.get_by_text("at offset 1.")).to_be_visible()
    page.get_by_role("link", name="Edit and produce").click()
    page.get_by_role("button", name="Produce").click()
    expect(page.get_by_text("at offset 2.")).to_be_visible()
    assert len({(each.key, each.value, each.headers) for each in kafka.read(topic, 3)}) == 1
    page.get_by_role("link", name="Messages").click()
    expect(page.get_by_text(SCRIPT)).to_have_count(3)


@pytest.mark.slow
def test_masked_hl7_shows_listed_fields_by_name_including_in_spanish(
    page: Page, masked: str, topic: str
) -> None:
    page.goto(f"{masked}/topics/{topic}/messages/1/0")
    expect(page.get_by_role("row", name="PID-5")).to_have_count(0)
    expect(page.get_by_role("row", name="PV1-3")).to_have_text("PV1-3 locationICU^2^7")
    check_page(page, "message-hl7")
    page.get_by_role("link", name="Messages").click()
    page.get_by_title("Español").click()
    expect(page.get_by_role("button", name="Buscar")).to_be_visible()
    check_page(page, "messages-masked-spanish")


@pytest.mark.slow
def test_a_topic_with_a_field_allowlist_shows_only_those_fields(page: Page, kafka: Kafka, topic: str) -> None:
    with console(kafka.bootstrap, {"show.*": "patient.id, pulse, MSH-9, PV1-3"}) as visitor:
        page.goto(f"{visitor.url}/topics/{topic}/messages")
        expect(page.get_by_text("Only these fields appear here")).to_be_visible()
        expect(page.get_by_role("main")).not_to_contain_text("Jane")
        check_page(page, "messages-listed-fields")
        page.goto(f"{visitor.url}/topics/{topic}/messages/1/0")
        expect(page.get_by_role("row", name="PV1-3")).to_have_text("PV1-3 locationICU^2^7")
        check_page(page, "message-listed-fields")


@pytest.mark.slow
def test_a_large_export_is_truncated_with_a_notice(page: Page, url: str, kafka: Kafka) -> None:
    kafka.produce(topic := kafka.topic(), *[b"a"] * 5_001)
    page.goto(f"{url}/topics/{topic}/messages")
    page.locator("#exporting").evaluate("dialog => dialog.dataset.bytesMax = 1")
    with page.expect_download() as download:
        page.get_by_role("button", name="Export").click()
    assert 0 < len(Path(download.value.path()).read_text().splitlines()) <= 5_000
    expect(page.locator("#export-notices")).to_contain_text("the file is incomplete")


@pytest.mark.slow
def test_a_stopped_export_says_that_it_is_incomplete(page: Page, url: str, topic: str) -> None:
    page.route("**/export", lambda route: None)
    page.goto(f"{url}/topics/{topic}/messages")
    page.get_by_role("button", name="Export").click()
    with page.expect_download() as download:
        page.get_by_role("button", name="Stop and save").click()
    assert download.value.suggested_filename == f"{topic}-incomplete.jsonl"
    expect(page.get_by_role("dialog")).to_contain_text("only some of the matching messages")
    check_page(page, "messages-export-stopped")


@pytest.mark.slow
@pytest.mark.parametrize("address", ["topics/{}/messages", "search#topics={}&word=ICU"])
@pytest.mark.parametrize("link", [".when a", ".key a"])
def test_back_returns_to_the_loaded_rows(page: Page, url: str, topic: str, address: str, link: str) -> None:
    page.goto(f"{url}/{address.format(topic)}")
    rows = page.locator(".row")
    expect(rows).to_have_count(50)
    page.locator("#more").click()
    expect(rows).to_have_count(100)
    texts = rows.all_text_contents()

    with page.expect_event("load"):
        rows.last.locator(link).click()
    page.evaluate("history.back()")
    expect(rows).to_have_text(texts)
    expect(rows.last).to_be_in_viewport()


@pytest.mark.slow
def test_uncommitted_messages_are_labelled_in_spanish_too(page: Page, url: str, kafka: Kafka) -> None:
    page.context.add_cookies([{"name": "ottla-language", "value": "es", "url": url}])
    topic = kafka.topic()
    with Producer(bootstrap_servers=kafka.bootstrap, transactional_id=topic) as producer:
        with suppress(LookupError), producer.transaction():
            producer.send(topic, "first")
            producer.flush()
            raise LookupError
        with producer.transaction():
            producer.send(topic, "second")
            producer.flush()
            page.goto(f"{url}/topics/{topic}/messages#uncommitted=yes")
            expect(page.locator(".row .badge")).to_have_text(["A la espera de una transacción", "Abortado"])
    check_page(page, "messages-uncommitted-spanish")


@pytest.mark.parametrize("button", [".toggle", "#export"])
def test_the_page_reloads_when_a_proxy_redirects_a_background_request(
    page: Page, url: str, topic: str, button: str
) -> None:
    def redirect_scripts(route: Route) -> None:
        if "x-ottla-script" in route.request.headers:
            route.fulfill(status=302, headers={"Location": "https://login.example/"})
        else:
            route.fulfill(content_type="text/html", body="<h1>The provider's login</h1>")

    page.goto(f"{url}/topics/{topic}/messages")
    page.route(f"{url}/topics/**", redirect_scripts)
    page.locator(button).first.click()
    expect(page.get_by_role("heading")).to_have_text("The provider's login")
