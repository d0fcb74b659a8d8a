"""Open and discarded dead letters, and pending requests to replay, reprocess and skip records."""

import json
import re
from collections.abc import Iterator

from tests.system.upgrade.site import Site

_TOPIC, _FAILED, _GROUP = "prescriptions", "prescriptions.failed", "dispensary"
_UNFINISHED = 3
"""The exit code while a request is pending or a dead letter is open."""


def store_and_check(site: Site) -> Iterator[None]:
    site.produce(_TOPIC, "replayed", "discarded", "open", "reprocessed", key="ana")
    consumer = site.launch("fill_prescriptions", "replayed", "discarded", "open")
    consumer.wait_for("filled reprocessed")
    consumer.stop()

    site.produce(_TOPIC, "skipped", "new", key="ana")
    site.ottla("dead-letters", "replay", _FAILED, site.bootstrap, "--id=0@0", "--yes")
    site.ottla("dead-letters", "discard", _FAILED, site.bootstrap, "--id=0@1", "--yes")
    request = (_GROUP, site.bootstrap, "--yes", "--timeout=0")
    offsets = (f"--topic={_TOPIC}", "--partition=0", "--offsets=3")
    site.ottla("groups", "reprocess", *request, *offsets, exit_code=_UNFINISHED)
    site.ottla("groups", "skip", *request, f"--at={_TOPIC}-0@4", exit_code=_UNFINISHED)

    yield

    expected = ["new", "replayed", "reprocessed"]
    consumer = site.launch("fill_prescriptions")
    for prescription in expected:
        consumer.wait_for(f"filled {prescription}")
    consumer.stop()
    assert sorted(re.findall(r"^filled (.*)", consumer.output, re.MULTILINE)) == expected
    assert site.values(_FAILED) == ["replayed", "discarded", "open", "skipped"]

    listing = json.loads(site.ottla("dead-letters", _FAILED, site.bootstrap, "--json", exit_code=_UNFINISHED))
    assert [letter["id"] for letter in listing["deadLetters"]] == ["0@2", "0@3"]
