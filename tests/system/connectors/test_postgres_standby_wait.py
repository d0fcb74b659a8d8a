"""Tests that the task warns when a standby in `synchronized_standby_slots` blocks capture."""

import pytest

from ottla.connect.connectors.postgres import standby_wait
from tests.support.postgres import newest_programs, postgres_server
from tests.support.waiting import wait_until
from tests.system.connectors.copies.links import request
from tests.system.connectors.test_postgres import BEDS, streaming, summary, wait_for_warning

pytestmark = [pytest.mark.slow, pytest.mark.needs("postgres18")]
SETTING = "synchronized_standby_slots"


def test_the_warning_lasts_through_a_snapshot_request_until_the_standby_is_removed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(standby_wait, "_CHECK_INTERVAL_MS", 0)
    with postgres_server(folder=newest_programs()) as server:
        database = server.database()
        database.execute("select pg_create_physical_replication_slot('stopped', true)")
        database.execute(f"""
            {BEDS}; create publication dbz_publication for table beds;
            create user plain replication password 'p'; grant select on beds to plain
        """)
        with streaming(
            database, slot_failover="true", database_user="plain", database_password="p"
        ) as source:
            assert [(source.poll(), source.warning) for _ in range(3)] == [([], None)] * 3
            server.configure(synchronized_standby_slots="stopped")
            wait_until(lambda: database.execute(f"show {SETTING}"), equals=[("stopped",)])
            database.execute("insert into beds values (1, 0)")
            wait_for_warning(source, SETTING)

            request(source, "snapshot", "public.beds")
            wait_for_warning(source, SETTING)
            assert source.activity == "Starting a snapshot."

            server.configure(synchronized_standby_slots="")
            assert summary(source.read(2)) == [("c", 1, 0), ("r", 1, 0)]
            assert source.warning is None
