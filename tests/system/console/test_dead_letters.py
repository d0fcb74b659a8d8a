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
