"""Segments that exist only in tiered storage, and their remote log metadata."""

from collections.abc import Iterator

from tests.support.waiting import wait_until
from tests.system.upgrade.site import Site

_TOPIC = "waveforms"
_TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "internal.segment.bytes": "20000"}


def store_and_check(site: Site) -> Iterator[None]:
    waveforms = [str(number) * 15_000 for number in range(6)]  # each fills a segment
    with site.admin() as admin:
        admin.create_topic(_TOPIC, 1, configs=_TIERED)
    site.produce(_TOPIC, *waveforms[:4])
    _wait_until_tiered(site)

    yield

    assert site.values(_TOPIC) == waveforms[:4]
    site.produce(_TOPIC, *waveforms[4:])
    _wait_until_tiered(site)
    assert site.values(_TOPIC) == waveforms


def _wait_until_tiered(site: Site) -> None:
    """Wait until each node has only the active segment."""
    segments = f"node-*/data/{_TOPIC}-0/*.log"
    wait_until(lambda: len(list(site.directory.glob(segments))), equals=len(site.cluster.nodes))
