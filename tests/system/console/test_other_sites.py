"""Browser tests in which another site opens the console, in order to time its responses."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from ottla.client.blocking import Producer
from ottla.overview.records.scanning.cursor import Cursor, Range, TimelineCursor
from ottla.testing import Kafka
from tests.console.test_access import logged_in
from tests.support.console import console
from tests.support.guarded import guarded_broker

pytestmark = pytest.mark.needs("chromium")

# Chromium sends `Sec-Fetch-*` and obeys `Cross-Origin-Opener-Policy` for 127.0.0.1, as it does over HTTPS.
# For any other host on plain HTTP, it does neither.
PLAIN_HOST = "console.test"


@pytest.fixture(scope="module")
def topic(kafka: Kafka) -> str:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send(name := kafka.topic(), '{"id": "P-10"}', key="P-10", headers={"patient": "P-10"})
    return name


@pytest.fixture
def audited_url(kafka: Kafka, tmp_path: Path) -> Iterator[str]:
    with console(
        kafka.bootstrap, {"audit.file": str(tmp_path / "audit"), "host.names": PLAIN_HOST}
    ) as visitor:
        yield visitor.url


def open_from_other_site(page: Page, html: str) -> Page:
    """Show `html` on another site, click its `#bait` element, and return the window that opens."""
    page.route("http://localhost/", lambda route: route.fulfill(content_type="text/html", body=html))
    page.goto("http://localhost/")
    with page.context.expect_page() as opened:
        page.locator("#bait").click()
    return opened.value


def pop_up(address: str) -> str:
    return f"<button id=bait onclick='victim = window.open({json.dumps(address)})'>Win</button>"


@pytest.mark.parametrize("host", ["127.0.0.1", PLAIN_HOST])
def test_no_navigation_from_another_site_filters_or_exports_a_record(
    page: Page, audited_url: str, topic: str, host: str, tmp_path: Path
) -> None:
    url = audited_url.replace("127.0.0.1", host)
    messages = f"/topics/{topic}/messages"
    cursor = Cursor(b"", False, True, {0: Range(0, 1)}, 1)
    paths = [
        "/search?period=1h&limit=1",
        f"/search?cursor={TimelineCursor(0, {topic: cursor}).to_text()}",
        f"{messages}?since=1h&cursor=start",
        f"/dead-letters/{topic}?consumer=ward",
        f"{messages}/0/0/download",
    ]
    # Without the console's scripts, the audit trail shows what was read before each response.
    page.context.route("**/static/*.js?*", lambda route: route.abort())

    for path in paths:
        with open_from_other_site(page, pop_up(url + path)) as victim:
            expect(victim.get_by_role("heading", level=1)).to_be_visible()
            assert (tmp_path / "audit").read_text() == "", path

    for path in (paths[0], f"/topics/{topic}/export", paths[-1]):
        form = f'<form method=post target=_blank action="{url}{path}"><button id=bait>Win</button></form>'
        with open_from_other_site(page, form) as victim:
            expect(victim.get_by_text("does not accept cross-site requests")).to_be_visible()
    assert (tmp_path / "audit").read_text() == ""


def test_another_site_loses_its_handle_on_a_console_window(page: Page, url: str, topic: str) -> None:
    victim = open_from_other_site(page, pop_up(f"{url}/search#word=P-10&topics={topic}"))
    expect(victim.locator(".row")).to_have_count(1)
    page.wait_for_function("window.victim.closed")


@pytest.mark.parametrize("path", ["search", "shared/search", "topics/stays/messages"])
def test_a_shared_link_shows_its_results_after_a_login(page: Page, path: str) -> None:
    with guarded_broker() as (_, settings), console("", settings) as anonymous:
        root = logged_in(anonymous, "root")
        root.post("/topics", name="stays", partitions=1, replicas=1)
        for key in ("Zoë 1", "Zoë 2"):
            root.post("/topics/stays/messages/new", key_format="text", key=key, value_format="null")

        address = f"{anonymous.url}/{path}?filtered=yes#key=Zo%C3%AB+2"
        link = f'<a id=bait target=_blank href="{address}">Look at this</a>'
        shared = open_from_other_site(page, link)
        shared.get_by_label("Name").fill("root")
        shared.get_by_label("Password").press_sequentially("secret\n")
        expect(shared.locator(".row > .key")).to_have_text(["Zoë 2"])


def test_a_shared_link_survives_a_proxy_login_that_drops_the_fragment(
    page: Page, url: str, topic: str
) -> None:
    target = f"{url}/topics/{topic}/messages?filtered=yes"
    login = "<h1>The provider's login</h1>"
    page.route(target, lambda route: route.fulfill(content_type="text/html", body=login), times=1)
    page.goto(f"{url}/shared/topics/{topic}/messages#key=P-10")
    expect(page.get_by_role("heading")).to_have_text("The provider's login")
    page.goto(f"{url}/topics")

    page.goto(target)
    expect(page.get_by_label("Key equals")).to_have_value("P-10")
    expect(page.locator(".row")).to_have_count(1)


def test_a_link_is_shown_for_copying_if_there_is_no_clipboard(
    page: Page, audited_url: str, topic: str
) -> None:
    address = f"{audited_url.replace('127.0.0.1', PLAIN_HOST)}/topics/{topic}/messages"
    page.goto(f"{address}#key=P-10")
    expect(page.get_by_label("Key equals")).to_have_value("P-10")
    page.get_by_role("button", name="Copy link").click()
    expect(page.get_by_label("Copy this link")).to_have_value(f"{address}?filtered=yes#key=P-10")
