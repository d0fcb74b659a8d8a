"""Browser tests for the Search page."""

import json

import pytest
from playwright.sync_api import Page, expect

from ottla.client.blocking import Producer
from ottla.testing import Kafka
from tests.overview.records.matching.test_exact_matches import HL7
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
