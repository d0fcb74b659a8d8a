"""Browser tests for the group pages and topic explanations."""

import asyncio
import signal
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from ottla.client.blocking import Admin, Consumer, Producer, ShareConsumer
from ottla.protocol.ids import TopicPartition
from ottla.streams import App, Topic
from ottla.testing import Kafka
from tests.support.nodes.start_command import started, stop
from tests.support.oracle.ports import free_ports
from tests.system.console.browser import check_page

pytestmark = pytest.mark.needs("chromium")
SCRIPT = "<img src=x onerror=alert(1)>"


@pytest.fixture
def admin(kafka: Kafka) -> Iterator[Admin]:
    with Admin(bootstrap_servers=kafka.bootstrap) as opened:
        yield opened


@pytest.fixture
def local_cluster(tmp_path: Path) -> Iterator[tuple[str, str]]:
    """The brokers and the console of `ottla start --nodes 3`."""
    [port] = free_ports(1)
    with started(
        ["cluster", "--nodes=3", "--port=0", f"--console-port={port}"], tmp_path, until="Ctrl-C"
    ) as process:
        yield (tmp_path / "out").read_text().split("connect to ")[1].split()[0], f"http://localhost:{port}"
        stop(process, signal.SIGINT)


def behind(kafka: Kafka, admin: Admin, topic: str, group: str, partitions: int = 3) -> None:
    """Create a topic with messages from an hour ago, and a group that has read ten of each partition."""
    admin.create_topic(topic, partitions=partitions)
    written_ms = int(time.time() - 3_600) * 1000
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for partition in range(partitions):
            for _ in range(40 * (partition + 1)):
                producer.enqueue(topic, b"72", partition=partition, timestamp_ms=written_ms)
    admin.alter_group_offsets(group, {TopicPartition(topic, each): 10 for each in range(partitions)})


def test_offsets_are_reset_after_a_preview_and_the_group_is_deleted(
    page: Page, url: str, kafka: Kafka, admin: Admin
) -> None:
    group = f"billing/{SCRIPT}"
    behind(kafka, admin, "invoices", group)
    page.goto(f"{url}/groups")
    page.get_by_role("link", name=group).click()
    expect(page.get_by_text("It has no members, and 210 records are waiting.")).to_be_visible()
    page.get_by_role("link", name="Reset offsets").click()
    expect(page.get_by_label("Messages to skip")).to_be_hidden()
    page.get_by_label("Resume from").select_option("shift")
    page.get_by_label("Messages to skip").fill("50")
    page.keyboard.press("Enter")
    expect(page.get_by_text("Messages to skip: 130.")).to_be_visible()
    check_page(page, "group-reset")
    page.get_by_role("button", name="Set these offsets").click()
    expect(page.get_by_text("The offsets of 3 partitions were reset.")).to_be_visible()
    assert [each.offset for _, each in sorted(admin.fetch_group_offsets(group).items())] == [40, 60, 60]

    page.get_by_role("button", name="Delete the group").click()
    page.get_by_label("To confirm").fill(group)
    check_page(page, "group-delete")
    page.keyboard.press("Enter")
    expect(page.get_by_text(f"The group {group} was deleted.")).to_be_visible()
    expect(page.get_by_role("link", name=group)).to_have_count(0)


@pytest.mark.slow
def test_a_stuck_member_is_shown_and_explained(page: Page, url: str, kafka: Kafka, admin: Admin) -> None:
    topic, group = "vitals", "ward"
    behind(kafka, admin, topic, group)
    with Consumer(
        topic,
        bootstrap_servers=kafka.bootstrap,
        group_id=group,
        group_protocol="consumer",
        client_id=SCRIPT,
        enable_auto_commit=False,
    ) as member:
        next(member)
        page.goto(f"{url}/groups/{group}")
        expect(page.get_by_text(f"{SCRIPT} on 127.0.0.1 owns {topic}-2")).to_be_visible(timeout=90_000)
        expect(page.get_by_role("img", name="From 210 to 210")).to_be_visible()
        check_page(page, "group-stuck")
        page.get_by_role("link", name="Members").click()
        expect(page.get_by_role("row").filter(has_text=SCRIPT)).to_contain_text(f"{topic} 0, 1, 2")
        check_page(page, "group-members")
        page.goto(f"{url}/groups")
        expect(page.get_by_role("row").filter(has_text=group)).to_contain_text("Not advancing")


def test_an_unassigned_partition_is_marked_and_explained(
    page: Page, url: str, kafka: Kafka, admin: Admin
) -> None:
    behind(kafka, admin, "admissions", "beds")
    with Consumer(
        "admissions",
        bootstrap_servers=kafka.bootstrap,
        group_id="beds",
        group_protocol="classic",
        client_id="bed-planner",
    ) as member:
        next(member)
        admin.create_partitions({"admissions": 4})
        kafka.produce("admissions", b"waits", partition=3)
        page.goto(f"{url}/groups")
        expect(page.get_by_role("row").filter(has_text="beds")).to_contain_text("1 without an owner")
        check_page(page, "groups")
        page.get_by_role("link", name="beds").click()
        expect(page.get_by_role("row").filter(has_text="admissions-3")).to_contain_text("No owner")
        check_page(page, "group")
        page.goto(f"{url}/topics/admissions/why")
        expect(page.get_by_text("No member reads admissions-3.")).to_be_visible()
        page.get_by_text("Evidence and next steps").first.click()
        check_page(page, "topic-why")
        page.get_by_title("Español").click()
        expect(page.get_by_text("Ningún miembro lee admissions-3.")).to_be_visible()


@pytest.mark.slow
def test_a_share_group_shows_its_members_and_its_offsets_can_be_reset(
    page: Page, url: str, kafka: Kafka, admin: Admin
) -> None:
    admin.create_topic("scans", partitions=1)
    kafka.produce("scans", b"before the group")
    with ShareConsumer(
        "scans", bootstrap_servers=kafka.bootstrap, group_id="x-ray", client_id="reader"
    ) as member:
        while not member.poll(timeout_ms=200):
            kafka.produce("scans", b"scan")
        page.goto(f"{url}/groups/x-ray/members")
        expect(page.get_by_role("row").filter(has_text="reader")).to_contain_text("scans 0")
        check_page(page, "share-members")
    page.goto(f"{url}/groups/x-ray/offsets?to=earliest")
    page.get_by_role("button", name="Set these offsets").click()
    expect(page.get_by_role("row").filter(has_text="scans-0").get_by_role("cell").nth(2)).to_have_text("0")


@pytest.mark.slow
def test_a_local_cluster_shows_an_application_topology_as_a_diagram(
    page: Page, kafka: Kafka, local_cluster: tuple[str, str]
) -> None:
    bootstrap, url = local_cluster
    with Admin(bootstrap_servers=bootstrap) as admin:
        admin.create_topic("notes", partitions=2)
        admin.create_topic("word-totals", partitions=2)
    app = App("words", bootstrap_servers=bootstrap)
    words = app.stream(Topic("notes", value=str)).flat_map_values(str.split, value=str)
    words.group_by(str.lower, key=str).count("counts").to(Topic("word-totals", key=str, value=int))

    async def serve() -> None:
        async with app:
            await asyncio.Event().wait()

    with kafka.running(serve()):
        page.goto(f"{url}/groups")
        page.get_by_role("link", name="words", exact=True).click()
        page.get_by_role("link", name="Topology").click()
        expect(page.get_by_text("From Sub-topology 1 to word-totals")).to_be_attached()
        expect(page.get_by_text("From notes to flatmapvalues")).to_be_attached()
        check_page(page, "group-topology")
