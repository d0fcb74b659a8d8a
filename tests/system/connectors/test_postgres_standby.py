"""Tests that PostgreSQL never waits for CDC as if it were a synchronous standby."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml

from ottla.connect.connectors.postgres import source as capturing
from ottla.connect.connectors.postgres.database.session import literal
from ottla.testing import SourceDriver
from tests.support.postgres import PASSWORD, USER, Database, programs
from tests.support.waiting import wait_until
from tests.system.connectors.test_postgres import BEDS, drop_slots, streaming, summary, wait_for_warning
from tests.system.monitoring.prometheus import rules

pytestmark = pytest.mark.needs("postgres")
SETTING = "synchronous_standby_names"
MATCHING = ["*", '"*"', "ottla", "OTTLA", '"Ottla"', "a,ottla", "a, *", "2 (a, *)", "FIRST 1 (a, ottla)"]
MATCHING += ["any 2(a,*)", 'ANY 1 ("a""b", "ottla")', "1,\tottla"]
OTHERS = ["", "a", "ottla2", "ottla$", "ottla€", "_ottla", '"ottla "', '"a,ottla"', '"a*"', '"a""ottla"']
OTHERS += ["FIRST 1 (a, b)", 'ANY 1 ("(*)", 7)']


@pytest.fixture
def source(database: Database, monkeypatch: pytest.MonkeyPatch) -> Iterator[SourceDriver]:
    """Capture by a user without privileges, which has confirmed a position."""
    monkeypatch.setattr(capturing, "_REVIEW_INTERVAL_MS", 0)
    monkeypatch.setattr(capturing, "_REVIEW_INTERVAL_MS_MAX", 0)
    user = f"{database.name}_user"
    database.execute(f"""
        {BEDS}; create publication dbz_publication for table beds;
        create user {user} replication password 'p'; grant select on beds to {user};
        alter database {database.name} set synchronous_commit = local
    """)
    try:
        with streaming(database, database_user=user, database_password="p", slot_retention_ms=0) as driver:
            wait_for_slot(driver, database)
            yield driver
    finally:
        reload(database, "")
        drop_slots(database)


def reload(database: Database, names: str) -> None:
    database.execute(f"alter system set {SETTING} = {literal(names)}")
    database.execute("select pg_reload_conf()")
    wait_until(lambda: database.execute(f"show {SETTING}") == [(names,)])


def holds(database: Database, condition: str) -> bool:
    """Return whether a condition is true for the slot of capture and its connection."""
    both = "pg_replication_slots join pg_stat_replication on pid = active_pid"
    return database.execute(f"select {condition} from {both} where slot_name = %s", database.name) == [
        (True,)
    ]


def pass_a_change(source: SourceDriver, database: Database) -> str:
    """Capture an insert, and return a position before it."""
    [(lsn,)] = database.execute("select pg_current_wal_insert_lsn()::text")
    database.execute("insert into beds select count(*), 0 from beds")
    assert summary(source.read(1))[0][0] == "c"
    return str(lsn)


def wait_for_slot(source: SourceDriver, database: Database) -> None:
    lsn = pass_a_change(source, database)
    wait_until(lambda: source.read() == [] and holds(database, f"confirmed_flush_lsn > '{lsn}'"))


@contextmanager
def standby(database: Database, directory: Path, name: str) -> Iterator[None]:
    address = f"host=127.0.0.1 port={database.port} user={USER} password={PASSWORD} application_name={name}"
    command = [f"{programs()}/pg_receivewal", "--synchronous", "-s1", "-D", str(directory), "-d", address]
    with subprocess.Popen(command) as process:
        try:
            yield
        finally:
            process.kill()


def test_capture_warns_if_and_only_if_the_server_would_treat_it_as_a_standby(
    source: SourceDriver, database: Database, tmp_path: Path
) -> None:
    accepted = "select sync_priority > 0 from pg_stat_replication where usename = user and flush_lsn > '0/0'"

    def expect(names: str, *, is_standby: bool) -> None:
        reload(database, names)
        wait_until(lambda: database.execute(accepted), names, equals=[(is_standby,)])
        source.poll()
        assert (SETTING in (source.warning or "")) == is_standby, names

    with standby(database, tmp_path, "ottla"):
        for matching, other in zip(MATCHING, OTHERS, strict=True):
            expect(matching, is_standby=True)
            expect(other, is_standby=False)


@pytest.mark.parametrize("names", ["*", "FIRST 1 (ottla, real)"])
def test_commits_do_not_wait_for_capture_even_right_after_the_standby_setting_changes(
    source: SourceDriver, database: Database, tmp_path: Path, names: str
) -> None:
    state = "select sync_state from pg_stat_replication where application_name = 'real'"
    with standby(database, tmp_path, "real"):
        reload(database, names)
        wait_until(lambda: database.execute(state) == [("sync",)])
        database.execute("set synchronous_commit = on; insert into beds values (7, 0)")
    assert summary(source.read(1)) == [("c", 7, 0)]


@pytest.mark.parametrize("restarts", [False, True])
def test_the_slot_does_not_advance_until_the_setting_is_corrected(
    source: SourceDriver, database: Database, restarts: bool
) -> None:
    reload(database, "*")
    if restarts:
        source.restart()
    source.poll()
    first = pass_a_change(source, database)
    second = pass_a_change(source, database)
    wait_until(lambda: holds(database, f"write_lsn > '{second}'"))
    assert holds(database, f"confirmed_flush_lsn <= '{first}'")
    reload(database, "real")
    wait_for_slot(source, database)


@pytest.mark.needs("promtool")
def test_the_alert_includes_the_fix(source: SourceDriver, database: Database, tmp_path: Path) -> None:
    reload(database, "*")
    wait_for_warning(source, SETTING)
    [rule] = [rule for rule in rules() if rule["alert"] == "OttlaConnectTaskWarning"]
    rule["labels"] = rule.pop("annotations")  # queries return only labels
    series = {"series": f'ottla_connect_task_warning{{warning="{source.warning}"}}', "values": "1x9"}
    firing = (
        'count(ALERTS{alertstate="firing", description=~".*WAL grows.*destroys the slot.*pg_reload_conf.*"})'
    )
    query = {"expr": firing, "eval_time": "9m", "exp_samples": [{"labels": "{}", "value": 1}]}
    test = {"interval": "1m", "input_series": [series], "promql_expr_test": [query]}
    (tmp_path / "rules.yml").write_text(yaml.safe_dump({"groups": [{"name": "ottla", "rules": [rule]}]}))
    (tmp_path / "test.yml").write_text(yaml.safe_dump({"rule_files": ["rules.yml"], "tests": [test]}))
    subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=tmp_path, check=True)
