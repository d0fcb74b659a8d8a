"""The documentation site builds without broken links, has both languages, and needs no other site."""

import os
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest
from playwright.sync_api import Page, expect
from tools.docs.diagrams import PICTURES, sources

from tests.support.paths import ROOT
from tests.system.console.browser import WIDTHS, chromium, new_page

PROJECT = tomllib.loads((ROOT / "zensical.toml").read_text(encoding="utf-8"))["project"]
TERMS_BY_PAGE = {
    "quickstart": ["quickstart"],
    "troubleshooting": ["troubleshooting", "under-replicated partitions"],
    "clients/data-frames": ["data frame"],
    "clients/error-handling": [
        *("error handling", "retry", "backpressure", "graceful shutdown"),
        *("health check", "liveness", "readiness"),
    ],
    "clients/integrations": ["Spark", "Flink"],
    "clients/recipes": ["outbox"],
    "connect/transformations": ["single message transform", "SMT"],
    "connectors/cdc": ["change data capture", "CDC", "snapshot", "Debezium"],
    "connectors/jdbc": ["upsert"],
    "operations/backup": ["point-in-time recovery"],
    "operations/dead-letter-queues": ["dead-letter queue", "DLQ"],
    "operations/disaster-recovery": ["disaster recovery", "runbook", "RPO", "RTO", "failover", "failback"],
    "operations/topics-and-groups": ["consumer lag"],
    "operations/gitops": ["GitOps"],
    "operations/load-tests": ["soak test"],
    "operations/poison-pills": ["poison pill", "reprocessing"],
    "operations/high-availability": ["high availability"],
    "operations/production": ["capacity planning", "rack awareness"],
    "operations/security": ["TLS SASL", "mTLS", "credential rotation"],
    "operations/systemd": ["rolling upgrade", "rolling restart"],
    "operations/tiered-storage": ["tiered storage", "encryption at rest"],
    "schemas/tutorial": ["schema evolution"],
    "server/guarantees": ["fsync", "durability", "idempotence", "exactly-once"],
    "server/log": ["log compaction", "retention", "tombstone"],
    "streams/applications": ["state store"],
    "streams/event-time": ["watermark", "late records"],
    "streams/interactive-queries": ["interactive queries"],
}


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("site")
    for folder in ("docs", PROJECT["theme"]["custom_dir"]):
        shutil.copytree(ROOT / folder, directory / folder)
    shutil.copy(ROOT / "zensical.toml", directory)
    completed = subprocess.run(
        [Path(sys.executable).with_name("zensical"), "build", "--strict"],
        cwd=directory,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert completed.returncode == 0, completed.stdout + completed.stderr
    return directory / "site"


@pytest.fixture
def address(site: Path) -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=site)) as server:
        Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()


@pytest.fixture
def page() -> Iterator[Page]:
    with chromium() as browser, new_page(browser) as opened:
        yield opened


def pages_of(entry: Any) -> list[str]:
    if isinstance(entry, str):
        return [entry]
    return [
        name for each in (entry.values() if isinstance(entry, dict) else entry) for name in pages_of(each)
    ]


def test_the_site_builds_without_warnings(site: Path) -> None:
    assert (site / "quickstart/index.html").exists()


def test_a_checklist_has_boxes(site: Path) -> None:
    assert "[ ]" not in (site / "operations/production/index.html").read_text(encoding="utf-8")


def test_each_page_is_in_the_navigation_of_its_language() -> None:
    spanish = [f"es/{name}.md" for section in PROJECT["extra"]["spanish"] for name, _ in section["pages"]]
    pages = [str(page.relative_to(ROOT / "docs")) for page in ROOT.glob("docs/**/*.md")]
    assert sorted(pages_of(PROJECT["nav"]) + spanish) == sorted(
        page for page in pages if not page.startswith("plans/")
    )


def test_each_diagram_has_its_picture_and_no_picture_is_unused() -> None:
    assert set(PICTURES.iterdir()) == set(sources()), "Run `make diagrams`."


@pytest.mark.slow
@pytest.mark.needs("chromium")
def test_each_page_fits_a_phone_and_loads_nothing_from_other_sites(
    site: Path, address: str, page: Page
) -> None:
    requested: list[str] = []
    failed: list[str] = []
    page.context.on("request", lambda request: requested.append(request.url))
    page.context.on("response", lambda response: failed.extend([response.url] * (response.status >= 400)))
    page.set_viewport_size({"width": WIDTHS["phone"], "height": 850})
    page.set_default_timeout(180_000)  # the largest pages take long on a busy machine
    for file in site.rglob("*.html"):
        page.goto(address + str(file.relative_to(site)).removesuffix("index.html"))
        assert page.evaluate("document.documentElement.scrollWidth") <= WIDTHS["phone"], page.url
    page.goto(f"{address}guide/", wait_until="networkidle")  # has all kinds of content, and the search
    assert [url for url in requested if not url.startswith(address)] == []
    assert failed == []


@pytest.mark.slow
@pytest.mark.needs("chromium")
def test_the_language_switch_leads_to_the_same_page_or_else_to_the_home_page(
    address: str, page: Page
) -> None:
    page.goto(f"{address}guide/")
    page.get_by_role("link", name="Español").click()
    expect(page).to_have_url(f"{address}es/guide/")
    expect(page.locator("html")).to_have_attribute("lang", "es")
    expect(page.get_by_role("link", name="Inicio rápido")).to_be_visible()
    page.get_by_role("link", name="English").click()
    expect(page).to_have_url(f"{address}guide/")
    page.goto(f"{address}server/apis/")
    page.get_by_role("link", name="Español").click()
    expect(page).to_have_url(f"{address}es/")


@pytest.mark.slow
@pytest.mark.needs("chromium")
def test_a_search_for_a_standard_term_shows_its_page_among_the_first_three_results(
    address: str, page: Page
) -> None:
    page.goto(address, wait_until="networkidle")
    page.locator(".md-search__button").click()
    field, results = page.get_by_role("combobox"), page.locator("ol a[href*='?h=']")
    missed = {}
    for name, terms in TERMS_BY_PAGE.items():
        for term in terms:
            field.fill("")
            expect(results).to_have_count(0)
            field.fill(term)
            expect(results.first).to_be_visible()
            found = [link.evaluate("link => link.pathname").strip("/") for link in results.all()[:3]]
            if name not in found:
                missed[term] = found
    assert not missed, str(missed)
