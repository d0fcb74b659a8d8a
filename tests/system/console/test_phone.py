"""Browser tests for the console on a narrow screen."""

import pytest
from playwright.sync_api import Page, expect

from ottla.testing import Kafka
from tests.overview.letters import write_letters
from tests.system.console.browser import WIDTHS

pytestmark = pytest.mark.needs("chromium")

_BROKEN_WORDS = r"""() => {
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  const [range, broken] = [new Range(), []];
  for (let text; (text = texts.nextNode()); ) {
    for (const { 0: word, index } of text.data.matchAll(/[\p{L}\d]+/gu)) {
      range.setStart(text, index);
      range.setEnd(text, index + word.length);
      if (new Set([...range.getClientRects()].map((line) => line.top)).size > 1) broken.push(word);
    }
  }
  return broken;
}"""


@pytest.fixture
def phone(page: Page) -> Page:
    page.set_viewport_size({"width": WIDTHS["phone"], "height": 850})
    return page


def test_the_navigation_is_collapsed_until_the_menu_is_opened(phone: Page, url: str) -> None:
    phone.goto(f"{url}/search")
    expect(phone.get_by_role("link", name="Topics")).to_be_hidden()
    phone.get_by_role("button", name="Menu").click()
    phone.get_by_role("link", name="Topics").click()
    expect(phone.get_by_role("heading", level=1)).to_have_text("Topics")


def test_setting_names_wrap_between_words(phone: Page, url: str, kafka: Kafka) -> None:
    phone.goto(f"{url}/topics/{kafka.topic()}/settings")
    expect(phone.get_by_role("rowheader").filter(has_text="min.insync.replicas")).to_be_visible()
    assert phone.evaluate(_BROKEN_WORDS) == []


def test_the_reason_for_a_dead_letter_is_visible_without_scrolling(
    phone: Page, url: str, kafka: Kafka
) -> None:
    write_letters(kafka.bootstrap, "phone.failed", None)
    phone.goto(f"{url}/dead-letters/phone.failed")
    expect(phone.get_by_role("cell", name="LookupError")).to_be_in_viewport(ratio=1)
    phone.get_by_role("button", name="Discard all").click()  # other tests share this cluster
    phone.get_by_role("dialog").get_by_role("button", name="Discard").click()
    expect(phone.get_by_text("No open dead letters found.")).to_be_visible()
