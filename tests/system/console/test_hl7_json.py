"""Tests that the console treats HL7's JSON form as HL7."""

import pytest
from playwright.sync_api import Page, expect

from ottla.testing import Kafka
from tests.overview.records.matching.test_hl7_searches import ADMISSION_JSON
from tests.system.console.browser import check_page

pytestmark = [pytest.mark.needs("chromium"), pytest.mark.slow]


def test_a_field_is_found_and_its_message_is_shown_as_segments_with_the_json_one_click_away(
    page: Page, url: str, kafka: Kafka
) -> None:
    kafka.produce(topic := kafka.topic(), ADMISSION_JSON.encode())
    page.goto(f"{url}/search#topics={topic}&word=P-8%5E%5E%5EHOSPITAL")
    expect(page.locator("mark")).to_have_text("P-8^^^HOSPITAL")
    expect(page.locator("td.value")).to_contain_text("PID|1||P-8^^^HOSPITAL||")
    check_page(page, "search-hl7-json")

    page.goto(f"{url}/topics/{topic}/messages/0/0")
    expect(page.locator("#message :is(table, pre)").first).to_contain_text("PID-3 ids")
    expect(page.get_by_role("group", name="Value")).to_contain_text("OBX|1||K||4.1|mmol/L")
    stored = page.locator("pre.JSON")
    expect(stored).to_be_hidden()
    check_page(page, "message-hl7-json")

    page.get_by_text("Stored JSON").click()
    expect(stored).to_contain_text('"authority": "HOSPITAL"')
