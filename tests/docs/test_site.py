"""Tests that the documentation site builds without broken links, includes both languages and is
self-contained."""

import os
import re
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Callable, Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from itertools import groupby
from pathlib import Path
from threading import Thread
from typing import Any
from urllib.parse import unquote

import pytest
from playwright.sync_api import Page, expect
from tools.docs.diagrams import PICTURES, sources
from tools.docs.pages import pages as generated_pages

from tests.support.paths import ROOT
from tests.support.waiting import wait_until
from tests.system.console.browser import WIDTHS, chromium, new_page

PROJECT = tomllib.loads((ROOT / "zensical.toml").read_text(encoding="utf-8"))["project"]
TERMS_BY_PAGE = {
    "quickstart": ["quickstart"],
    "installation": ["Poetry", "pipx"],
    "troubleshooting": ["troubleshooting", "under-replicated partitions"],
    "clients/error-handling": ["error handling", "retry", "backpressure"],
    "clients/services": ["graceful shutdown", "health check", "liveness", "readiness"],
    "clients/connecting": ["Spark", "Flink"],
    "clients/python": ["message headers"],
    "clients/recipes": ["outbox", "data frame"],
    "connect/transformations": ["single message transform", "SMT"],
    "connectors/cdc": ["change data capture", "CDC", "snapshot", "Debezium"],
    "connectors/jdbc": ["upsert"],
    "operations/backup": ["point-in-time recovery", "restore drill"],
    "operations/dead-letter-queues": ["dead-letter queue", "DLQ", "poison pill", "reprocessing"],
    "operations/disaster-recovery": ["disaster recovery", "runbook", "RPO", "RTO", "failover", "failback"],
    "operations/topics-and-groups": ["consumer lag"],
    "operations/gitops": ["GitOps"],
    "performance": ["soak test"],
    "operations/high-availability": ["high availability"],
    "operations/production": ["capacity planning", "rack awareness"],
    "operations/security": ["TLS SASL", "mTLS", "credential rotation"],
    "operations/maintenance": ["rolling upgrade", "rolling restart"],
    "operations/tiered-storage": ["tiered storage", "encryption at rest"],
    "schemas/registry": ["schema evolution"],
    "server/guarantees": [
        *("fsync", "durability", "idempotence", "exactly-once"),
        *("log compaction", "retention", "tombstone"),
    ],
    "streams/operations": ["state store"],
    "streams/windows": ["watermark", "late records"],
    "streams/interactive-queries": ["interactive queries"],
}
TASKS = "operations/topics-and-groups"
ANSWERS = {
    "": {
        "reset offsets": f"{TASKS}#reset-offsets-to-replay-messages-or-skip-them",
        "replay messages": f"{TASKS}#reset-offsets-to-replay-messages-or-skip-them",
        "create a topic": f"{TASKS}#create-a-topic",
        "delete a topic": f"{TASKS}#delete-a-topic",
        "list topics": f"{TASKS}#list-topics-and-describe-a-topic",
        "change retention": f"{TASKS}#change-the-retention",
        "add partitions": f"{TASKS}#add-partitions",
        "purge a topic": f"{TASKS}#empty-purge-a-topic",
        "read messages": f"{TASKS}#read-messages-or-search-them",
        "send a message": f"{TASKS}#send-a-message",
        "delete a consumer group": f"{TASKS}#delete-a-consumer-group",
        "message too large": "troubleshooting#message-too-large",
        "connection refused": "troubleshooting#connection-refused",
        "duplicate messages": "troubleshooting#duplicate-messages",
        "connect from another container": "clients/connecting#connect-from-another-container",
        "connect from another machine": "clients/connecting#connect-from-another-machine",
        "advertised listeners": "clients/connecting#advertised-listeners",
        "Spring Boot": "clients/connecting#spring-boot",
        "NestJS": "clients/connecting#nestjs",
        "FastAPI": "clients/connecting#fastapi",
        "change the log level": "operations/monitoring#change-the-log-level",
        "GitHub Actions": "clients/testing#run-ottla-in-github-actions",
        "disk full": "operations/high-availability#full-disks",
        "change replication factor": "operations/maintenance#change-the-replication-factor",
        "how many partitions?": "guide#how-many-partitions-should-i-choose",
        "how do I change the port?": "troubleshooting#port-9092-is-already-in-use",
        "does Kafka need ZooKeeper": "guide#do-i-need-zookeeper-or-java",
        "How do I delete a topic?": f"{TASKS}#delete-a-topic",
        "how to purge a Kafka topic": f"{TASKS}#empty-purge-a-topic",
    },
    "es/": {
        "mensaje demasiado grande": "es/troubleshooting#mensaje-demasiado-grande",
        "conectar desde un contenedor": "es/clients/connecting#conectar-desde-otro-contenedor",
        "Spring Boot": "es/clients/connecting#spring-boot",
        "cuantas particiones": "es/guide#cuántas-particiones-debo-elegir",
        "puerto 9092 en uso": "es/troubleshooting#el-puerto-9092-ya-está-en-uso",
        "instalar con uv": "es/installation#instalar-con-uv",
        "iniciar un nodo": "es/quickstart#1-iniciar-un-nodo",
    },
}
"""For the home page of each language: queries, and the section that answers each."""
QUESTIONS = {
    "": {
        "how to test my code with pytest": "clients/testing",
        "can I send patient data from a PostgreSQL table automatically whenever it changes": "connectors/cdc",
        "somebody accidentally deleted our topic, how do we restore it": "operations/backup",
        "best way to deploy on Kubernetes using Helm": "operations/kubernetes",
        "a patient asked us to erase everything under GDPR": "operations/privacy",
        "show nice Grafana graphs of my brokers": "operations/monitoring",
        "switching our app over from aiokafka": "clients/migration",
        "load records into a pandas dataframe for analysis": "clients/recipes",
        "hide sensitive fields from staff in the web console": "operations/console",
        "one bad message keeps blocking my consumer forever": "operations/dead-letter-queues",
        "receive ADT feeds over MLLP from our hospital software": "connectors/hl7",
        "offload older segments cheaply to S3": "operations/tiered-storage",
        "safely take a broker out of the cluster permanently": "operations/maintenance",
        "publish events from Django views reliably": "clients/recipes",
        "my windowed counts ignore events that arrive late": "streams/windows",
    },
    "es/": {
        "mi aplicación en Docker no consigue conectarse al broker": "es/clients/connecting",
        "escribir un servicio en Python que procese cada registro una sola vez": "es/clients/tutorial",
        "calcular la media del pulso en ventanas de cinco minutos": "es/streams/tutorial",
        "copiar las líneas de un archivo a un topic con un conector": "es/connect/tutorial",
    },
}
"""Questions in a newcomer's own words, and the page that answers each."""
RESULTS = "ol a[href*='?h=']"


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


def test_a_checklist_is_rendered_with_checkboxes(site: Path) -> None:
    assert "[ ]" not in (site / "operations/production/index.html").read_text(encoding="utf-8")


def test_no_numbered_step_is_merged_into_the_paragraph_before_it(site: Path) -> None:
    """Unlike GitHub, the site needs a blank line after a step that has several paragraphs."""
    merged = [
        (str(file.relative_to(site)), step)
        for file in site.rglob("*.html")
        for paragraph in re.findall(r"<p>.*?</p>", file.read_text(encoding="utf-8"), re.DOTALL)
        for step in re.findall(r"\n([1-9]\. .*)", paragraph)
    ]
    assert merged == []


def test_each_page_appears_in_the_navigation_for_its_language() -> None:
    spanish = [f"es/{name}.md" for section in PROJECT["extra"]["spanish"] for name, _ in section["pages"]]
    pages = [str(page.relative_to(ROOT / "docs")) for page in ROOT.glob("docs/**/*.md")]
    assert sorted(pages_of(PROJECT["nav"]) + spanish) == sorted(
        page for page in pages if not page.startswith("plans/")
    )


def test_each_diagram_has_an_image_and_no_image_is_unused() -> None:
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
def test_the_language_switch_opens_the_same_page_or_falls_back_to_the_home_page(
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


def open_search(page: Page, url: str) -> Callable[[str], list[str]]:
    """Return a function that searches, and returns the addresses of the results within the site."""
    page.goto(url, wait_until="networkidle")
    page.locator(".md-search__button").click()
    field, results = page.get_by_role("combobox"), page.locator(RESULTS)

    def search(query: str) -> list[str]:
        field.fill("")
        expect(results).to_have_count(0)
        field.fill(query)
        expect(results.first, f"No result for {query!r}").to_be_visible()
        return shown_results(page)

    return search


def shown_results(page: Page) -> list[str]:
    links = page.locator(RESULTS).evaluate_all("links => links.map(link => link.pathname + link.hash)")
    return [unquote(link).strip("/").replace("/#", "#") for link in links]


@pytest.mark.slow
@pytest.mark.needs("chromium")
def test_searching_for_a_standard_term_ranks_its_page_in_the_top_three(address: str, page: Page) -> None:
    search = open_search(page, address)
    missed = {}
    for name, terms in TERMS_BY_PAGE.items():
        for term in terms:
            found = [result.partition("#")[0] for result in search(term)[:3]]
            if name not in found:
                missed[term] = found
    assert not missed, str(missed)


@pytest.mark.slow
@pytest.mark.needs("chromium")
@pytest.mark.parametrize("home", ANSWERS)
def test_searching_for_a_common_task_ranks_its_answer_first(home: str, address: str, page: Page) -> None:
    search = open_search(page, address + home)
    assert {query: search(query)[0] for query in ANSWERS[home]} == ANSWERS[home]


@pytest.mark.slow
@pytest.mark.needs("chromium")
@pytest.mark.parametrize(
    ("home", "order"),
    [("", ["English", "reference", "Spanish"]), ("es/", ["Spanish", "English", "reference"])],
)
def test_search_ranks_reference_pages_and_the_other_language_last(
    home: str, order: list[str], address: str, page: Page
) -> None:
    def kind(result: str) -> str:
        if result.partition("#")[0] in PROJECT["extra"]["references"]:
            return "reference"
        return "Spanish" if result.startswith("es/") else "English"

    def kinds_after_scrolling() -> list[str]:
        page.locator(RESULTS).last.scroll_into_view_if_needed()
        return [name for name, _ in groupby(map(kind, shown_results(page)))]

    open_search(page, address + home)("bootstrap")
    wait_until(kinds_after_scrolling, equals=order, interval_s=0.2, timeout_s=20)
    results = shown_results(page)
    assert len(set(results)) == len(results) > 10, "More results load, and none is repeated."


@pytest.mark.slow
@pytest.mark.needs("chromium")
def test_results_stay_readable_after_scrolling_and_after_changing_the_query(address: str, page: Page) -> None:
    results = page.locator(RESULTS)

    def has_more_pages_after_scrolling() -> bool:
        results.last.scroll_into_view_if_needed()
        return results.count() > 20

    page.goto(address, wait_until="networkidle")
    page.locator(".md-search__button").click()
    for query, heading in [("delete a topic", "Delete a topic"), ("create a topic", "Create a topic")]:
        page.get_by_role("combobox").fill(query)
        expect(results.first.get_by_role("heading")).to_have_text(heading)
        wait_until(has_more_pages_after_scrolling, interval_s=0.1, timeout_s=20)
        expect(results.filter(has_text=re.compile("</?(p|code|li|td|mark)>"))).to_have_count(0)
        expect(results.filter(has_not=page.locator("mark"))).to_have_count(0)
        assert len(set(links := shown_results(page))) == len(links)


@pytest.mark.slow
@pytest.mark.needs("chromium", "npm")
def test_every_question_has_results_and_most_are_answered_in_the_top_three(
    site: Path, address: str, page: Page
) -> None:
    library = Path(PROJECT["theme"]["custom_dir"], "assets/minisearch")
    subprocess.run(["make", library / "index.js"], cwd=ROOT, check=True)
    shutil.copytree(ROOT / library, site / "assets/minisearch", dirs_exist_ok=True)
    missed = {}
    for home, questions in QUESTIONS.items():
        search = open_search(page, address + home)
        for question, answer in questions.items():
            found = search(question)[:3]
            if answer not in [result.partition("#")[0] for result in found]:
                missed[question] = found
    print(missed)  # noqa: T201  # shown with -rP
    assert len(missed) <= 4


@pytest.mark.slow
def test_search_knows_about_all_generated_pages() -> None:
    in_the_manual = {page for page in generated_pages() if page.is_relative_to(ROOT / "docs")}
    assert {ROOT / f"docs/{name}.md" for name in PROJECT["extra"]["references"]} == in_the_manual
