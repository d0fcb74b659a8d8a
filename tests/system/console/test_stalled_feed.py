"""Tests in which a receiver rejects an HL7 message, and an operator is alerted, skips the message and resends
it."""

import subprocess
import sys
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from ottla.client.blocking import Producer
from tests.connect.connectors.hl7.samples import ack, control_id, receiver
from tests.schemas.hl7_samples import admission
from tests.support.console import console
from tests.support.waiting import wait_until
from tests.system.connectors.deployment import deployed
from tests.system.console.browser import check_both_languages, check_page
from tests.system.monitoring.prometheus import watching

pytestmark = [pytest.mark.needs("chromium"), pytest.mark.needs("prometheus")]


@pytest.mark.slow
def test_an_operator_unblocks_a_feed_from_the_console(page: Page, tmp_path: Path) -> None:
    messages = [admission(number) for number in range(3)]
    rejected = {messages[1]}
    stored: list[int] = []

    def answer(message: bytes) -> bytes:
        if message in rejected:
            return ack(control_id(message), "AR")
        stored.append(messages.index(message))
        return ack(control_id(message))

    with (
        receiver(answer) as port,
        deployed(tmp_path, task_stuck_timeout_ms="2000") as deployment,
        console(deployment.node.bootstrap, {"connect.url": deployment.worker.url}) as visitor,
        watching(
            tmp_path, [], [url.removeprefix("http://") for url in (visitor.url, deployment.worker.url)]
        ) as prometheus,
    ):
        with Producer(bootstrap_servers=deployment.node.bootstrap) as producer:
            for message in messages:
                producer.send("adt", message)
        deployment.worker.put(
            "lab", "MllpSink", topics="adt", host="127.0.0.1", port=port, value_converter="ByteArrayConverter"
        )
        prometheus.expect("OttlaConsumerStalled")
        wait_until(  # a slow start of the task can raise the alert before the message does
            lambda: [text.partition(" since 20")[0] for text in prometheus.summaries("OttlaConsumerStalled")],
            equals=["sink:lab has been blocked at offset 1 of adt-0"],
            interval_s=0.3,
        )
        command = [sys.executable, "-m", "ottla", "connect", "--connect", deployment.worker.url]
        shown = subprocess.run(command, capture_output=True, text=True, check=False)
        skip = f"groups skip sink:lab --at=adt-0@1 --bootstrap-server {deployment.node.bootstrap}"
        assert (shown.returncode, skip in shown.stdout) == (3, True)

        page.goto(visitor.url)
        expect(page.get_by_text("adt-0@1")).to_have_count(1)
        check_page(page, "stalled-overview")
        page.goto(f"{visitor.url}/connectors/lab")
        expect(page.get_by_text("The receiver returned AR").first).to_be_visible()
        expect(page.locator("main")).not_to_contain_text("UTC")
        check_page(page, "stalled-connector")
        page.get_by_role("link", name="adt-0@1").click()
        expect(page.get_by_text(control_id(messages[1])).first).to_be_visible()
        page.go_back()
        page.get_by_role("button", name="Skip", exact=True).click()
        page.get_by_role("dialog").get_by_role("button", name="Skip").click()
        expect(page.get_by_text("sink:lab skipped the message.")).to_be_visible()
        wait_until(lambda: stored, equals=[0, 2])
        prometheus.expect_none_of("OttlaConsumerStalled")

        rejected.clear()
        page.get_by_role("button", name="Replay", exact=True).click()
        with page.expect_event("load"):  # the response comes when the replay has ended
            page.get_by_role("dialog").get_by_role("button", name="Replay").click()
        wait_until(lambda: stored, equals=[0, 2, 1])

        page.goto(f"{visitor.url}/topics/adt/messages/0/1/consumers")
        expect(page.get_by_role("row", name="sink:lab")).to_contain_text("Failed, then replayed")
        check_both_languages(page, "delivery-status")

        page.goto(f"{visitor.url}/topics/adt/messages/0/0/consumers")  # the receiver has lost this message
        page.get_by_role("link", name="Reprocess").click()
        check_page(page, "stalled-preview")
        send = page.get_by_role("button", name="Send these messages again")
        expect(send).to_be_visible()
        page.get_by_label("Offsets").fill("0-2")
        expect(send).to_have_count(0)  # editing the form withdraws its preview

        page.get_by_label("Offsets").fill("0")
        page.get_by_role("button", name="Preview").click()
        send.click()
        expect(page.get_by_text("Complete", exact=True)).to_be_visible()
        check_page(page, "stalled-sent")
        assert stored == [0, 2, 1, 0]
