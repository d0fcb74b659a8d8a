"""Debian's Chromium, and the checks that each page must pass."""

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Page, expect, sync_playwright

from tests.support.waiting import wait_until

WIDTHS = {"phone": 390, "tablet": 820, "desktop": 1360}
_OVERFLOWS = Path(__file__).with_name("overflows.js").read_text()


@contextmanager
def chromium() -> Iterator[Browser]:
    """Playwright runs an event loop in this thread, so `asyncio.run` fails until the block ends."""
    expect.set_options(timeout=30_000)
    with sync_playwright() as playwright:
        flags = ["--disable-background-networking", "--disable-component-update", "--disable-gpu"]
        flags.append("--host-resolver-rules=MAP *.test 127.0.0.1")
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=flags)
        yield browser
        browser.close()


@contextmanager
def new_page(browser: Browser) -> Iterator[Page]:
    """A page without cookies. Fails if a script fails, opens an alert, or breaks the content policy."""
    faults: list[str] = []
    with browser.new_context(
        viewport={"width": WIDTHS["desktop"], "height": 850},
        locale="en",
        timezone_id="Europe/Madrid",
        ignore_https_errors=True,
    ) as context:
        page = context.new_page()
        page.on("pageerror", lambda error: faults.append(str(error)))
        page.on("dialog", lambda dialog: (faults.append(dialog.message), dialog.dismiss()))  # type: ignore[call-overload,func-returns-value]
        page.on("console", lambda line: faults.extend([line.text] * ("Content Security Policy" in line.text)))
        yield page
    assert not faults


def overflows(page: Page) -> list[str]:
    """Return the texts that leave their box or are cut off, also in frames."""
    return [text for frame in page.frames for text in frame.evaluate(_OVERFLOWS)]


def check_page(page: Page, name: str) -> None:
    """Assert that axe finds no violation, that the page fits a phone, and that no text leaves its box.

    If OTTLA_SCREENSHOTS names a folder, check both themes in three widths, and save pictures there.
    """
    folder = os.environ.get("OTTLA_SCREENSHOTS")
    for theme in ("dark", "light") if folder else ("light",):
        page.emulate_media(color_scheme="dark" if theme == "dark" else "light")
        for device, width in WIDTHS.items():
            page.set_viewport_size({"width": width, "height": 850})
            if folder:
                page.screenshot(path=Path(folder, f"{name}-{theme}-{device}.png"), full_page=True)
            assert page.evaluate("document.documentElement.scrollWidth") <= width, (
                f"{name} is wider than a {device}"
            )
            wait_until(lambda: overflows(page), equals=[], timeout_s=5, details=lambda: name)
        results = Axe().run(page)
        assert not results.violations_count, results.generate_report()


def check_both_languages(page: Page, name: str) -> None:
    """Check an English page, and the same page in Spanish. This reloads it."""
    for language, other in (("en", "es"), ("es", "en")):
        expect(page.locator("html")).to_have_attribute("lang", language)
        check_page(page, f"{name}-{language}")
        with page.expect_navigation():
            page.locator(f"button[value={other}]").click()
