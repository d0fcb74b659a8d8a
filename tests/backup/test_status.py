"""Tests for the status that a backup reports to the cluster's monitoring."""

import json

from ottla.backup.copying.status import StatusReporter
from ottla.client import Producer
from ottla.client.runtime.ports import PORTS, current_ports
from ottla.overview.cluster.backup_status import STATUS_PARTITION
from tests.backup.site import ADDRESS, Site, on_site

_YEAR_S = 365 * 86_400


@on_site()
async def test_a_backup_whose_clock_is_ahead_reports_its_restore_point_as_unreliable(site: Site) -> None:
    ports = current_ports()
    token = PORTS.set(ports._replace(wall_s=lambda: ports.wall_s() + _YEAR_S))
    async with Producer(**ADDRESS) as producer:
        await StatusReporter(producer, follows=False).report(await site.back_up())
    PORTS.reset(token)
    records = await site.records(STATUS_PARTITION.topic)
    assert [json.loads(record.value or b"")["omissions"] for record in records] == [1]
