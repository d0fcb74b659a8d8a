"""Take the screenshots in docs/images/ from the running hospital demo, and check each page with axe.

If OTTLA_SCREENSHOTS names a folder, it gets all pages in both themes and three widths.
Use an idle machine that has the font Inter (Debian: fonts-inter). On a busy one, the board shows no pulses.
"""

import time
from pathlib import Path
from tempfile import TemporaryDirectory

from playwright.sync_api import Page

from tests.support.console import Visitor
from tests.support.http_calls import call
from tests.support.paths import ROOT
from tests.support.waiting import wait_until
from tests.system.console.browser import check_page, chromium, new_page
from tests.system.hospital.running import ENVIRONMENT, Hospital, running_hospital

_PAGES = {
    "overview": "/",
    "map": "/map",
    "topics": "/topics",
    "messages": "/topics/admissions/messages",
    "search": "/search#word=eva&exclude=vitals,pulses",
    "topic": "/topics/vitals",
    "groups": "/groups",
    "group": "/groups/billing",
    "application": "/groups/monitoring",
    "connectors": "/connectors",
    "schemas": "/schemas",
    "transactions": "/transactions",
}
_IN_DOCS = ("board", "overview", "map", "messages", "search", "group")
_HISTORY_S = 55
"""Charts and pulses have filled their width by then."""
_STOPPED_S = 35


def visit(page: Page, name: str, url: str) -> None:
    """Open a page, and wait for the parts that its scripts load."""
    page.goto(url)
    if name == "board":
        page.frame_locator("#panel").get_by_role("button", name="Add a broker").wait_for()
    elif name == "messages":
        page.locator(".row").first.wait_for()
    elif name == "search":
        page.get_by_text("Searched to the end.").wait_for()


def admit_eva(hospital: Hospital) -> None:
    """Create a stay for the Search page. The second drug is out of stock, and becomes a dead letter."""
    url = f"{hospital.admissions}/admissions/eva"
    arrival = b'{"patient": "P-eva", "name": "Eva Sanz", "born": "1991-11-02"}'
    headers = {"Content-Type": "application/json"}
    wait_until(lambda: call(url, "PUT", arrival, headers=headers).status, equals=200)
    for drug in ("heparin", "warfarin"):
        assert call(f"{url}/prescriptions/{drug}", "PUT").status == 200


def take_all(page: Page, hospital: Hospital) -> None:
    """The pictures for the docs come first, because billing stops for only a minute and checks are slow."""
    urls = {"board": hospital.board} | {name: hospital.console + path for name, path in _PAGES.items()}
    Visitor(hospital.console).get("/")
    time.sleep(_HISTORY_S / 2)
    hospital.run("second-pharmacy")
    admit_eva(hospital)
    time.sleep(_HISTORY_S / 2)
    for name in _IN_DOCS:
        if name == "group":
            hospital.run("stop-billing")
            time.sleep(_STOPPED_S)
        visit(page, name, urls[name])
        page.screenshot(path=ROOT / f"docs/images/{name}.png")
    for name, url in urls.items():
        visit(page, name, url)
        check_page(page, f"hospital-{name}")
    for name in ("overview", "topic"):
        # Only the dead letters of the pharmacy remain.
        wait_until(
            lambda: "Overview 1 hint" in Visitor(hospital.console).get("/").text, timeout_s=180, interval_s=1
        )
        hospital.run("kill-broker")
        wait_until(lambda: "is fenced" in Visitor(hospital.console).get("/").text, interval_s=1)
        visit(page, name, urls[name])
        check_page(page, f"hospital-{name}-without-a-broker")


if __name__ == "__main__":
    ENVIRONMENT["PATH"] += f":{ROOT / 'bin'}"  # suggested commands then show no path of this machine
    with (
        TemporaryDirectory() as directory,
        running_hospital(Path(directory)) as running,
        chromium() as browser,
        new_page(browser) as opened,
    ):
        take_all(opened, running)
