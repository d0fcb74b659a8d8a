"""Tests that all pages work with Ottla and Apache Kafka: when empty, with data, and while brokers are
down."""

from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from ottla.client.blocking import Consumer, Producer
from tests.support.console import console
from tests.support.nodes.our_cluster import our_cluster
from tests.support.waiting import wait_until
from tests.system.console.browser import check_page

pytestmark = [pytest.mark.slow, pytest.mark.needs("chromium")]
_REPLICATED = {"offsets.topic.replication.factor": "2"}
_SECTIONS = [
    "",
    "map",
    "topics",
    "search",
    "groups",
    "connectors",
    "schemas",
    "transactions",
    "access",
    "access/acls",
]
_DETAILS = [
    *(
        f"topics/vitals{tab}"
        for tab in ("", "/settings", "/why", "/messages", "/messages/0/0", "/messages/new")
    ),
    *(f"groups/ward{tab}" for tab in ("", "/members", "/offsets")),
    "brokers/2",
    "topics/vitals/settings/empty",
    "topics/vitals/settings/preview?key=retention.ms",
]


@pytest.mark.parametrize("kind", ["ottla", pytest.param("apache", marks=pytest.mark.needs("kafka"))])
def test_each_page_renders_without_errors(page: Page, tmp_path: Path, kind: str) -> None:
    def check(situation: str, paths: list[str], statuses: set[int]) -> None:
        for path in paths:
            response = page.goto(f"{visitor.url}/{path}")
            assert response is not None
            assert response.status in statuses, (path, page.inner_text("main"))
            check_page(page, f"{kind}-{situation}-{path.replace('/', '-')}")

    with (
        our_cluster(
            tmp_path,
            controllers=1,
            brokers=2,
            properties=_REPLICATED,
            apache={101, 1, 2} if kind == "apache" else (),
        ) as cluster,
        console(cluster.bootstrap) as visitor,
    ):
        check("empty", _SECTIONS, {200})
        assert visitor.post("/topics", name="vitals", partitions=2, replicas=2).status == 303
        with Producer(bootstrap_servers=cluster.bootstrap) as producer:
            producer.send("vitals", '{"pulse": 72}', key="ana", partition=0)
        with Consumer(
            "vitals", bootstrap_servers=cluster.bootstrap, group_id="ward", auto_offset_reset="earliest"
        ) as consumer:
            next(consumer)
            consumer.commit()
        wait_until(lambda: "ward" in visitor.get("/groups").text)
        check("working", [*_SECTIONS[:4], *_DETAILS], {200})
        cluster.nodes[2].kill()
        wait_until(lambda: "Broker 2 (" in visitor.get("/").text, interval_s=0.5)
        wait_until(lambda: "is fenced" in visitor.get("/").text, interval_s=0.5)
        page.goto(visitor.url)
        expect(page.get_by_text("decommission")).to_be_hidden()
        page.get_by_text("If it will never come back").click()
        expect(page.get_by_text("decommission")).to_be_visible()
        check("degraded", [*_SECTIONS, *_DETAILS[:6], "brokers/2"], {200})
        cluster.nodes[1].kill()
        wait_until(lambda: "is not responding" in visitor.get("/").text, interval_s=0.5)
        check("down", _SECTIONS[:4], {200, 503, 504})


def test_the_node_table_fits_a_laptop_screen_in_spanish(page: Page, tmp_path: Path) -> None:
    with (
        our_cluster(tmp_path, combined=1, properties={"broker.rack": "eu-west-1a"}) as cluster,
        console(cluster.bootstrap) as visitor,
    ):
        page.set_viewport_size({"width": 1366, "height": 768})
        page.route("**/*", lambda route: route.continue_(headers={"Accept-Language": "es"}))
        page.goto(visitor.url)
        table = page.get_by_role("group", name="Nodos y quórum")
        assert table.evaluate("table => table.scrollWidth - table.clientWidth") == 0
