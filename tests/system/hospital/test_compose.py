"""Tests for the hospital demo's compose file, run as local processes."""

import re
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from tests.support.console import Visitor
from tests.support.http_calls import call
from tests.support.paths import ROOT
from tests.support.waiting import wait_until
from tests.system.e2e.containers.compose_files import read_services
from tests.system.e2e.containers.composed import ComposedCluster, composed
from tests.system.hospital.running import EXAMPLE, is_served


def test_the_controllers_require_two_replicas_in_sync() -> None:
    services = read_services([EXAMPLE / "compose.yaml"])
    for number in (1, 2, 3):
        assert services[f"controller-{number}"]["environment"]["KAFKA_MIN_INSYNC_REPLICAS"] == 2


def test_no_two_services_build_the_same_image_tag() -> None:
    """Docker builds all services at the same time, and then fails with "already exists"."""
    for files in ([EXAMPLE / "compose.yaml"], list(ROOT.glob("compose*.yaml"))):
        tags = [each["image"] for each in read_services(files).values() if {"build", "image"} <= each.keys()]
        assert len(tags) == len(set(tags))


def test_cdc_uses_the_same_converters_and_router_as_polling() -> None:
    captured, polled = (
        re.findall(r"^(?:transforms|\w+\.converter).*", (EXAMPLE / each).read_text(), re.MULTILINE)
        for each in ("compose/outbox.properties", "hospital/connectors/outbox.properties")
    )
    assert captured == polled


def url(hospital: ComposedCluster, port: int) -> str:
    return f"http://{hospital.address('localhost', port)}"


def beds(hospital: ComposedCluster) -> list[dict[str, Any]]:
    with suppress(OSError):
        return list(call(f"{url(hospital, 8400)}/state").body["beds"])
    return []


def wait_until_whole(hospital: ComposedCluster) -> None:
    """Wait until all services have served a patient who arrives later, and the check is green after that."""
    patience: dict[str, Any] = {"timeout_s": 300, "interval_s": 1, "details": hospital.last_lines}
    known = {each["id"] for each in call(f"{url(hospital, 8402)}/admissions").body}
    wait_until(
        lambda: [bed for bed in beds(hospital) if bed["admission"] not in known and is_served(bed)],
        **patience,
    )
    before = len(hospital.log("check"))
    wait_until(lambda: "green: " in hospital.log("check")[before:], **patience)


@pytest.mark.slow
@pytest.mark.needs("postgres", "mosquitto", "curl")
def test_the_demo_check_passes_again_after_a_broker_and_connect_are_killed(tmp_path: Path) -> None:
    with composed(tmp_path, first="examples/hospital/compose.yaml") as hospital:
        wait_until_whole(hospital)
        assert "outbox" in Visitor(url(hospital, 8401)).get("/connectors").text

        for name in ("broker-1", "connect"):
            hospital.kill(name)
        hospital.start("connect")
        wait_until_whole(hospital)

        hospital.start("broker-1")
        hospital.remove("board")
        hospital.start("board")
        wait_until_whole(hospital)

        newest = call(f"{url(hospital, 8402)}/admissions").body[-1]

        def has_name() -> list[bool]:
            return [bool(bed["name"]) for bed in beds(hospital) if bed["admission"] == newest["id"]]

        wait_until(has_name, equals=[True], interval_s=0.5)
        call(f"{url(hospital, 8402)}/patients/{newest['patient']}", "DELETE")
        wait_until(has_name, equals=[False], interval_s=0.5)
        wait_until(
            lambda: list(tmp_path.glob("volumes/tier/tier/vitals-*/*/*.log")), timeout_s=180, interval_s=1
        )
        assert "wrong" not in hospital.log("check")
        assert [name for name, each in hospital.processes.items() if each.poll()] == []
