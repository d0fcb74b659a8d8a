"""Tests the dashboard in docs/streams/interactive-queries.md, with two instances on one machine."""

import json
import subprocess
from pathlib import Path

import pytest

from ottla.client.blocking import Admin
from ottla.testing import broker
from tests.docs.page import blocks
from tests.docs.test_recipes import call, running, serving
from tests.support.paths import ROOT
from tests.support.waiting import wait_until

BLOCKS = list(blocks(ROOT / "docs/streams/interactive-queries.md"))
[CREATE_TOPIC] = (block for block in BLOCKS if "--create" in block.text)
PROGRAMS = [block for block in BLOCKS if block.note.startswith("saved as ")]
DASHBOARD = "uvicorn --fd {} dashboard:api"


def test_each_instance_lists_the_whole_table(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for program in PROGRAMS:
        (tmp_path / program.note.removeprefix("saved as ")).write_text(program.text)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "src"))
    counts = dict.fromkeys("abcdef", 1)

    def expect_counts(url: str) -> None:
        wait_until(lambda: json.loads(call("GET", f"{url}/wards")), equals=counts)

    with broker(num_partitions=3) as kafka:
        monkeypatch.setenv("KAFKA_BOOTSTRAP_SERVERS", kafka.bootstrap)
        create_topic = CREATE_TOPIC.text.replace("localhost:9092", kafka.bootstrap)
        subprocess.run(create_topic.split(), cwd=ROOT, check=True)
        with Admin(bootstrap_servers=kafka.bootstrap) as admin:
            admin.create_topic("admissions", 3)
        for ward in counts:
            kafka.produce("admissions", b"ana", key=ward.encode())

        with running("python wards.py run"), serving(DASHBOARD) as first:
            expect_counts(first)
            with serving(DASHBOARD) as second:
                expect_counts(second)

                kafka.produce("admissions", b"luis", key=b"a")
                counts["a"] = 2
                expect_counts(first)
                expect_counts(second)
