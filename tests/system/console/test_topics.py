"""Browser tests for the overview and the topic pages."""

import pytest
from playwright.sync_api import Page, expect

from ottla.client.blocking import Producer
from ottla.testing import Kafka
from tests.system.console.browser import check_page

pytestmark = pytest.mark.needs("chromium")


def test_a_topic_is_created_changed_and_deleted(page: Page, url: str) -> None:
    page.goto(f"{url}/topics")
    page.get_by_role("button", name="Create a topic").click()
    page.get_by_label("Name").fill("lab results")
    page.get_by_role("button", name="Create", exact=True).click()
    expect(page.get_by_role("alert")).to_contain_text("is invalid")
    check_page(page, "create-topic")
    page.get_by_label("Name").fill("lab-results")
    page.keyboard.press("Enter")
    expect(page.get_by_text("The topic lab-results was created.")).to_be_visible()
    check_page(page, "topic")

    page.get_by_role("link", name="Settings").click()
    retention = page.get_by_role("row").filter(has=page.get_by_text("retention.ms", exact=True))
    retention.get_by_role("button", name="Change").click()
    page.get_by_label("Value").fill("30")
    page.keyboard.press("Enter")
    expect(page.get_by_role("alert")).to_contain_text("needs one of these units")
    page.get_by_label("Value").fill("30d")
    page.keyboard.press("Enter")
    expect(page.get_by_text("from 7 d to 30 d")).to_be_visible()
    check_page(page, "topic-setting")
    page.get_by_role("button", name="Save").click()
    expect(retention).to_contain_text("this topic")
    check_page(page, "topic-settings")
    retention.get_by_role("link", name="Reset").click()
    page.get_by_role("button", name="Save").click()
    expect(retention).to_contain_text("default")

    page.get_by_role("button", name="Add partitions").click()
    page.keyboard.press("Enter")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("The topic now has 2 partitions.")).to_be_visible()

    page.get_by_role("link", name="Settings").click()
    page.get_by_role("link", name="Empty this topic").click()
    page.get_by_role("button", name="Delete these messages").click()
    page.get_by_label("To confirm").fill("lab-results")
    page.keyboard.press("Enter")
    expect(page.get_by_text("The previewed messages were deleted.")).to_be_visible()

    page.get_by_role("link", name="Settings").click()
    page.get_by_role("link", name="Delete the topic").click()
    expect(page.get_by_text("0 records are deleted")).to_be_visible()
    check_page(page, "topic-deletion")
    page.get_by_role("button", name="Delete the topic").click()
    page.get_by_label("To confirm").fill("lab-results")
    page.keyboard.press("Enter")
    expect(page.get_by_text("The topic lab-results was deleted.")).to_be_visible()
    expect(page.get_by_role("link", name="lab-results")).to_have_count(0)


def test_the_topic_list_is_filtered_as_the_user_types(page: Page, url: str, kafka: Kafka) -> None:
    wanted, other = kafka.topic(), kafka.topic()
    page.goto(f"{url}/topics")
    expect(page.get_by_role("link", name=other)).to_be_visible()
    check_page(page, "topics")
    page.keyboard.press("/")
    page.keyboard.type(wanted[-6:])
    expect(page.get_by_role("rowheader")).to_have_text([wanted])


def test_the_theme_and_language_choices_persist(page: Page, url: str) -> None:
    page.goto(url)
    check_page(page, "overview")
    page.get_by_role("button", name="Dark").click()
    expect(page.locator("html")).to_have_attribute("data-theme", "dark")
    page.get_by_title("Español").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("Resumen")
    check_page(page, "overview-spanish")


def test_a_wide_name_stays_inside_its_box_in_the_map(page: Page, url: str, kafka: Kafka) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send("W" * 100, b"")
    page.goto(f"{url}/map?q=WWW")
    expect(page.locator(".box.topic", has_text="WWW")).to_be_visible()
    check_page(page, "map-wide-name")
