"""Browser tests for the dead letter pages."""

import pytest
from playwright.sync_api import Page, expect

from ottla.client.core.dead_letter import ReplayObstacle
from ottla.testing import Kafka
from tests.overview.letters import write_letters
from tests.support.console import console
from tests.system.console.browser import check_page

pytestmark = pytest.mark.needs("chromium")


def test_selected_dead_letters_are_replayed(page: Page, kafka: Kafka) -> None:
    write_letters(kafka.bootstrap, "billing.failed", None, None, None, ReplayObstacle.UNPARSED)
    with console(kafka.bootstrap) as visitor:
        page.goto(f"{visitor.url}/dead-letters")
        page.get_by_role("link", name="group:billing").click()
        page.get_by_label("Select 0@0").check()
        page.get_by_label("Select 0@2").check()
        page.get_by_role("button", name="Replay selected").click()
        page.get_by_role("dialog").get_by_role("button", name="Replay").click()
        expect(page.get_by_text("Replays requested: 2.")).to_be_visible()
        page.get_by_role("button", name="ES", exact=True).click()
        expect(page.get_by_text("Reenvío solicitado")).to_have_count(2)
        check_page(page, "dead-letters")


def test_letters_of_an_unknown_consumer_have_no_link_that_would_include_other_letters(
    page: Page, url: str, kafka: Kafka
) -> None:
    write_letters(kafka.bootstrap, topic := f"{kafka.topic()}.failed", None, reader="")
    page.goto(f"{url}/dead-letters")
    row = page.get_by_role("row", name=topic)
    expect(row.get_by_role("rowheader")).to_have_text("Unknown consumer")
    expect(row.get_by_role("link")).to_have_text([topic])
