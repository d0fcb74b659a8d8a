"""Browser tests for the Search page."""

import json
import time
from decimal import Decimal
from pathlib import Path
from urllib.parse import parse_qs, urlencode, urlsplit

import pytest
from playwright.sync_api import Page, expect

from ottla.client import Topic
from ottla.client.blocking import Producer
from ottla.client.schemas import Avro, SchemaRegistry
from ottla.testing import Kafka
from tests.overview.records.matching.test_exact_matches import HL7
from tests.overview.records.topics import T0
from tests.system.console.browser import check_page

pytestmark = [pytest.mark.needs("chromium"), pytest.mark.slow]


def test_a_patient_id_search_spans_topics_and_reruns_when_a_topic_is_unticked(
    page: Page, url: str, kafka: Kafka
) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send("stay-admissions", json.dumps({"patient": "P-42", "bed": 7}), key="A-42")
        producer.send("stay-results", HL7, key="P-42")
        producer.send("stay-reports", "<report/>", headers={"file": "lab_P-42_1.pdf"})
        producer.send("stay-sums-changelog", "P-42")
        for patient in ("P-42", "P-420"):
            producer.send("stay-vitals", json.dumps({"pulse": 72, "subject": f"Patient/{patient}"}))

    page.goto(f"{url}/search?topics=stay-*")
    page.get_by_role("searchbox").fill("P-42")
    page.get_by_role("radio", name="24 hours").click()
    expect(page.locator(".row > .value mark")).to_have_count(4)

    page.get_by_role("checkbox", name="stay-vitals 2").click()
    expect(page.get_by_text("Excluded topics: stay-vitals.")).to_be_visible()
    expect(page.locator(".row")).to_have_count(3)
    page.locator(".toggle").first.click()
    expect(page.get_by_role("group", name="Value")).to_be_visible()
    check_page(page, "search-word")

    page.get_by_role("checkbox", name="stay-vitals 2").click()
    expect(page.locator(".row")).to_have_count(4)

    page.get_by_label("Columns").fill("a[0]")
    page.keyboard.press("Enter")
    expect(page.get_by_role("alert").filter(has_text="Invalid field path")).to_be_visible()
    check_page(page, "search-invalid")


def test_no_search_term_reaches_a_url_that_a_server_sees(page: Page, url: str, kafka: Kafka) -> None:
    kafka.produce(topic := kafka.topic(), b'{"name": "Quixote"}', key=b"Quixote")
    kafka.produce(topic, b'{"name": "Sancho"}')
    seen: list[str] = []
    page.on("request", lambda request: seen.extend([request.url, request.headers.get("referer", "")]))
    page.on("framenavigated", lambda frame: seen.append(frame.url))

    def expect_one_row(label: str, value: str) -> None:
        expect(page.get_by_label(label, exact=True)).to_have_value(value)
        expect(page.locator(".row")).to_have_count(1)

    page.goto(f"{url}/topics/{topic}/messages", wait_until="networkidle")
    page.get_by_text("Filter by time").click()
    for label in ("Search the messages", "Key equals", "Value contains"):
        page.get_by_label(label).fill("Quixote")
    page.keyboard.press("Enter")
    expect_one_row("Value contains", "Quixote")
    page.get_by_role("link", name="Skip to the content").press("Enter")
    page.reload()
    expect_one_row("Value contains", "Quixote")

    page.locator(".row > .key a").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("Search")
    expect_one_row("Key equals", "Quixote")
    page.locator(".toggle").click()
    page.locator(".opened table").get_by_role("link").click()
    expect_one_row("Field equals", "name=Quixote")
    page.evaluate("history.back()")
    expect_one_row("Key equals", "Quixote")

    with page.expect_download() as download:
        page.get_by_role("button", name="Export").click()
    assert json.loads(Path(download.value.path()).read_text())["value"] == {"name": "Quixote"}
    expect(page.get_by_role("dialog")).to_contain_text("contains all matching messages")
    page.keyboard.press("Escape")
    page.get_by_title("Español").click()
    expect_one_row("Clave igual a", "Quixote")
    check_page(page, "search-spanish")
    assert not [address for address in seen if "Quixote" in address]


def test_a_copied_link_has_fixed_times_and_loses_its_fragment_on_arrival(
    page: Page, url: str, kafka: Kafka
) -> None:
    kafka.produce(topic := kafka.topic(), b"P-42 before")
    page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    page.goto(f"{url}/search#word=P-42&topics={topic}")
    expect(page.locator(".row")).to_have_count(1)
    page.get_by_role("button", name="Copy link").click()
    expect(page.get_by_role("button", name="Copied")).to_be_visible()
    link = page.evaluate("navigator.clipboard.readText()")
    [since], [until] = map(parse_qs(urlsplit(link).fragment).__getitem__, ("since", "until"))
    assert int(since) + 3_600_000 == int(until) <= time.time() * 1000

    kafka.produce(topic, b"P-42 after")
    page.goto(link)
    expect(page.get_by_label("Until")).not_to_have_value("")
    expect(page.locator(".row > .value")).to_have_text(["P-42 before"])
    assert "P-42" not in page.url

    colleague = page.context.new_page()
    colleague.goto(page.url)
    expect(colleague.get_by_role("alert")).to_contain_text("This address doesn't include the search.")
    check_page(colleague, "search-without-filters")


@pytest.mark.parametrize("address", ["topics/{}/messages?q=P-42", "search?topics={}&word=P-42"])
def test_a_link_with_unknown_parameters_shows_a_notice_and_no_records(
    page: Page, url: str, kafka: Kafka, address: str
) -> None:
    kafka.produce(topic := kafka.topic(), b"P-7")
    page.goto(f"{url}/{address.format(topic)}", wait_until="networkidle")
    expect(page.get_by_role("alert")).to_be_visible()
    expect(page.locator(".row")).to_have_count(0)


def test_until_without_from_shows_only_the_earlier_messages(page: Page, url: str, kafka: Kafka) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        topic = kafka.topic()
        for number in range(200):
            producer.enqueue(topic, f"P-{number}", timestamp_ms=T0 + number)
    page.goto(f"{url}/search#topics={topic}&word=P-7&until={T0 + 120}")
    expect(page.locator(".row > .value")).to_have_text(["P-7"])
    page.goto(f"{url}/topics/{topic}/messages#until={T0 + 120}")
    expect(page.locator(".row > .value").first).to_have_text("P-119")
    expect(page.get_by_text("in total")).to_have_count(0)  # the topic's size includes the later messages


def test_numbers_are_shown_and_found_as_people_type_them(
    page: Page, url: str, kafka: Kafka, registry: str
) -> None:
    decimal = {"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": 2}
    fields = [{"name": "temp", "type": "float"}, {"name": "dose", "type": decimal}]
    schema = json.dumps({"type": "record", "name": "Round", "fields": fields})
    topic = kafka.topic()
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        rounds = Topic(topic, value=Avro(SchemaRegistry(registry), schema, dict))
        producer.send(rounds, {"temp": 36.6, "dose": Decimal("12.50")})
        producer.send(topic, '{"icd-10": "J18.9"}')

    for field, shown in (("temp=36.6", "36.6,"), ("dose=12.5", "12.50"), (".icd-10=J18.9", "J18.9")):
        page.goto(f"{url}/search#{urlencode({'topics': topic, 'where': field})}")
        expect(page.get_by_label("Field equals", exact=True)).to_have_value(field)
        expect(page.locator(".row > .value")).to_contain_text([shown])
        expect(page.locator(".row")).to_have_count(1)
    page.locator(".toggle").click()
    expect(page.locator(".opened table")).to_contain_text("icd-10")


@pytest.mark.parametrize("address", ["topics/{}/messages#order=oldest", "search#topics={}"])
def test_earlier_messages_can_be_shown_after_a_jump_to_a_time(
    page: Page, url: str, kafka: Kafka, address: str
) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        topic = kafka.topic()
        for number in range(4):
            producer.send(topic, f"m{number}", timestamp_ms=T0 + number)
    page.goto(f"{url}/{address.format(topic)}&since={T0 + 2}")
    expect(page.locator(".row > .value")).to_have_text(["m2", "m3"])
    check_page(page, f"{address[:6]}-jump")
    page.get_by_role("link", name="Show earlier messages").click()
    expect(page.locator(".row > .value")).to_have_text(["m1", "m0"])
