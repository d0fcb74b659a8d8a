"""Browser tests for the board's page, with a made-up state instead of a running hospital."""

import pytest
from playwright.sync_api import expect

from tests.support.waiting import wait_until
from tests.system.console.browser import check_page, chromium, new_page
from tests.system.hospital.running import EXAMPLE

pytestmark = pytest.mark.needs("chromium")
PAGE = EXAMPLE / "hospital/services/board/page"
NOW_MS = 60_000


def taken_bed(number):
    return {
        "bed": f"A{number}",
        "admission": f"A-{number}",
        "patient": f"P-{number}",
        "pulses": [{"at_ms": NOW_MS, "per_minute": 70}],
        "timeline": [],
    }


@pytest.fixture
def beds():
    return [taken_bed(1), taken_bed(2)]


@pytest.fixture
def requests():
    """The requests to the admissions service, which wait until the test responds."""
    return []


@pytest.fixture
def page(beds, requests):
    state = {"now_ms": NOW_MS, "is_live": True, "beds": beds, "admissions": "http://localhost"}
    with chromium() as browser, new_page(browser) as page:
        page.route("**/*", lambda route: route.fulfill(path=PAGE / route.request.url.rpartition("/")[2]))
        page.route("**/state", lambda route: route.fulfill(json=state))
        page.route("**/admissions/**", lambda route: requests.append(route))  # noqa: PLW0108
        page.goto("http://localhost/index.html")
        expect(page.locator("#status")).to_have_text("2 beds taken, 0 with an alert")
        yield page


def submit(page, requests, button):
    """Press a button, and return its request."""
    page.get_by_role("button", name=button, exact=True).click()
    wait_until(lambda: page.title() and requests)  # Playwright only handles routes during a call
    return requests.pop()


def admit(page, requests):
    for label, value in (("Patient id", "P-3"), ("Name", "Ana"), ("Date of birth", "1980-02-03")):
        page.get_by_label(label).fill(value)
    return submit(page, requests, "Admit")


def test_no_signal_leaves_a_bed_when_its_pulse_returns(page, beds):
    beds[0]["pulses"] = [{"at_ms": 1_000, "per_minute": 70}]
    beds[0]["timeline"] = [{"at_ms": 30_000, "kind": "no signal", "text": "No signal"}]
    expect(page.locator(".bed").first).to_contain_text("No signal")

    beds[0]["pulses"].append({"at_ms": NOW_MS, "per_minute": 72})
    expect(page.locator(".bed .pulse").first).to_have_text("72")
    expect(page.locator(".bed").first).not_to_contain_text("No signal")


def test_the_board_does_not_claim_to_have_no_alerts_while_no_pulse_arrives(page, beds):
    for bed in beds:
        bed["pulses"] = [{"at_ms": 1_000, "per_minute": 70}]
    beds[0]["timeline"] = [{"at_ms": 30_000, "kind": "no signal", "text": "No signal"}]
    expect(page.locator("#status")).to_have_text("No pulses are arriving. Alerts are not up to date.")
    expect(page.locator("body")).to_have_class("stale")
    check_page(page, "board-stale")


def test_a_late_confirmation_appears_under_its_own_patient(page, requests):
    page.get_by_label("Drug").fill("insulin")
    request = submit(page, requests, "Prescribe")
    page.locator(".bed").first.click()
    request.fulfill(json=True)
    expect(page.locator("#patient output")).to_have_text("Prescribed insulin")
    expect(page.locator("#patient h2")).to_contain_text("P-2")


def test_an_admission_is_pending_until_its_event_reaches_the_board(page, beds, requests):
    request = admit(page, requests)
    request.fulfill(json="A3")
    expect(page.locator("#patient h2")).to_have_text("Admitted, but not on the board yet")

    beds.append(taken_bed(3) | {"admission": request.request.url.rpartition("/")[2]})
    expect(page.locator("#patient h2")).to_contain_text("P-3")
    beds[2] = {"bed": "A3", "pulses": [], "timeline": []}
    expect(page.locator("#patient h2")).to_have_text("Choose a patient's bed")


def test_an_admission_id_is_only_reused_until_the_board_shows_it(page, beds, requests):
    urls = []
    for _ in range(2):
        urls.append((request := admit(page, requests)).request.url)
        request.abort()
        expect(page.locator("#admit + output")).to_contain_text("didn't respond")
    assert urls[0] == urls[1]

    beds.append(taken_bed(3) | {"admission": urls[0].rpartition("/")[2]})
    expect(page.locator(".bed")).to_have_count(3)
    assert admit(page, requests).request.url != urls[0]


@pytest.mark.parametrize("drug", ["..", "  ", "a/b"])
def test_a_drug_that_would_change_the_url_is_not_submitted(page, drug):
    page.get_by_label("Drug").fill(drug)
    expect(page.locator("[name=drug]:invalid")).to_have_count(1)
