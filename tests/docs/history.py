"""Tier a deployed cluster's `vitals` topic to a local S3 server."""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from tests.docs.deployment import own_address
from tests.docs.page import blocks
from tests.support.paths import ROOT
from tests.support.waiting import wait_until

FIRST_SEGMENT = f"{0:020}.log"
_TIERED = "remote.storage.enable=true,local.retention.ms=1,segment.ms=5000"


class Store(NamedTuple):
    """What a deployment needs to use the server."""

    settings: str
    """The block of the page that names the store, with the bucket of the test."""
    variables: str
    bucket: str
    list_objects: Callable[[], dict[str, str | None]]
    """Returns the ETag of every object in the bucket, by path."""


@contextmanager
def s3_store(page: Path, directory: Path, peer: str) -> Iterator[Store]:
    """Run a server at the address that this machine has in the network of `peer`."""
    from tests.system.connectors.s3_server import BUCKET, SECRET, USER, S3Server  # quick tests have no moto

    [settings] = [block.text for block in blocks(page) if re.search("(?i)storage.url", block.text)]
    with S3Server(directory, host=own_address(peer)) as server:
        variables = (
            f"AWS_ENDPOINT_URL={server.url}\nAWS_ACCESS_KEY_ID={USER}\nAWS_SECRET_ACCESS_KEY={SECRET}\n"
        )

        def list_objects() -> dict[str, str | None]:
            return {entry["path"]: entry["e_tag"] for entry in server.bucket.list().collect()}

        yield Store(settings.replace("BUCKET", BUCKET), variables, BUCKET, list_objects)


def move_history_to_the_store(admin: Callable[[str], str], list_logs: Callable[[], str]) -> None:
    """Tier the topic, and wait until the first segments have left the broker of `list_logs`."""
    admin(f"configs --alter --topic vitals --add-config {_TIERED}")
    wait_until(
        lambda: FIRST_SEGMENT not in list_logs().split(),
        "the first segments to leave",
        timeout_s=240,
        interval_s=5,
    )


def read_oldest_record(topic: str) -> str:
    """Return the command that prints the value of the first record in partition 0."""
    return f"console-consumer --topic {topic} --partition 0 --offset earliest --max-messages 1"


def expect_leader_without_history(
    admin: Callable[[str], str], broker: int, list_logs: Callable[[], str]
) -> None:
    """Check that a broker with a new disk leads again, although it has not copied the history."""

    def leads() -> bool:
        admin("leader-election --election-type preferred --all-topic-partitions || true")
        partitions = json.loads(admin("topics vitals --json"))["vitals"]
        return broker in {partition["leader"] for partition in partitions}

    wait_until(leads, timeout_s=180, interval_s=2)
    assert FIRST_SEGMENT not in list_logs().split()


def mirror_variables(store: Store) -> str:
    """Return the file `mirror.env` of the page on disaster recovery, for the test's server."""
    page = ROOT / "docs/operations/disaster-recovery.md"
    [text] = [block.text for block in blocks(page) if "OTTLA_BACKUP_MIRROR" in block.text]
    url, user, secret = re.findall("=(.*)", store.variables)
    text = text.replace("https://s3.first-site.example", url)
    text += "\nOTTLA_BACKUP_ALLOW_UNENCRYPTED_MIRROR=true\n"  # the test's tier isn't encrypted
    return text.replace("=ID", f"={user}").replace("=KEY", f"={secret}").replace("BUCKET", store.bucket)
