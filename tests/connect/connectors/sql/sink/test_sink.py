from typing import Any

import pytest

from ottla.connect import ConfigException, ConnectError, DataError
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.connect.values.debezium import PLACEHOLDER
from ottla.testing import SinkDriver, check_sink
from tests.connect.connectors.sql.conftest import Sqlite

BY_KEY = {"insert_mode": "upsert", "pk_mode": "record_key", "delete_enabled": True, "auto_create": True}


def event(op: str, after: object) -> dict[str, Any]:
    return {"before": None, "after": after, "source": {}, "op": op}


def test_json_without_a_schema_creates_and_extends_a_table(db: Sqlite) -> None:
    with SinkDriver(SqlSink, db.config(auto_create=True, auto_evolve=True)) as sink:
        sink.write({"bed": 7, "note": None}, {"bed": 7.5, "note": "ok"}, {"bed": 8, 'a %:"': {"b": [1]}})
    assert db.execute("select * from test") == [(7, None, None), (7.5, "ok", None), (8, None, '{"b":[1]}')]


def test_upserts_and_deletes_of_one_batch_keep_their_order(db: Sqlite) -> None:
    with SinkDriver(SqlSink, db.config(**BY_KEY, pk_fields="bed")) as sink:
        sink.write(None, {"bpm": 1}, {"bpm": 2}, None, {"bpm": 3}, key=7)
        sink.write({"bpm": 1}, None, key=8)
    assert db.execute("select bed, bpm from test") == [(7, 3)]


def test_cdc_events_are_applied_without_writing_placeholder_values(db: Sqlite) -> None:
    db.execute("create table test (id integer primary key, bpm, report text not null)")
    with SinkDriver(SqlSink, db.config(**BY_KEY)) as sink:
        sink.write(event("r", {"id": 1, "bpm": 1, "report": "long"}), key={"id": 1})
        sink.write(event("u", {"id": 1, "bpm": 2, "report": PLACEHOLDER}), key={"id": 1})
        sink.write(event("c", {"id": 2, "bpm": 1, "report": ""}), event("d", None), None, key={"id": 2})
    assert db.execute("select * from test") == [(1, 2, "long")]


def test_update_mode_never_inserts(db: Sqlite) -> None:
    db.execute("create table test (ID integer primary key, BPM)", "insert into test values (1, 0)")
    with SinkDriver(SqlSink, db.config(insert_mode="update", pk_mode="record_value", pk_fields="id")) as sink:
        sink.write({"id": 1, "bpm": 5}, {"id": 2, "bpm": 6})
    assert db.execute("select * from test") == [(1, 5)]


def test_using_kafka_coordinates_as_the_key_makes_duplicates_harmless(db: Sqlite) -> None:
    config = db.config(insert_mode="upsert", pk_mode="kafka", auto_create=True, fields_whitelist="bpm")
    with SinkDriver(SqlSink, config) as sink:
        sink.write({"bpm": 5, "name": "x"})
        sink.restart()
        sink.write()
    assert db.execute("select * from test") == [("test", 0, 0, 5)]


class RestoredDriver(SinkDriver):
    @property
    def cluster_id(self) -> str:
        return "restored-test"


def test_rows_keyed_by_offset_are_not_overwritten_after_a_restore(db: Sqlite) -> None:
    config = db.config(insert_mode="upsert", pk_mode="kafka", auto_create=True)
    with SinkDriver(SqlSink, config) as sink:
        sink.write({"bpm": 5})
    with (
        pytest.raises(ConnectError, match="would replace their rows"),
        RestoredDriver(SqlSink, config) as sink,
    ):
        sink.write({"bpm": 6})
    with pytest.raises(ConnectError), RestoredDriver(SqlSink, db.config(pk_mode="kafka")) as sink:
        sink.write({"bpm": 6})
    assert db.execute("select bpm from test") == [(5,)]


@pytest.mark.parametrize(
    "wrong",
    [
        {"bpm": -1},
        {"bpm": 1.5},
        {"bpm": "hush"},
        {"bpm": 2**70},
        {"other": 1},
        {},
        "hush",
        None,
        {"bpm": 1, "BPM": 2},
    ],
)
def test_an_invalid_record_affects_only_itself(db: Sqlite, wrong: object) -> None:
    db.execute("create table test (bpm integer check (bpm > 0))")
    with SinkDriver(SqlSink, db.config(errors_tolerance="all")) as sink:
        sink.write({"bpm": 1}, wrong, {"bpm": 2})
        assert sink.failed_offsets == [1]
    assert db.execute("select * from test") == [(1,), (2,)]


def test_stored_offsets_do_not_pass_a_record_that_fails_the_task(db: Sqlite) -> None:
    db.execute("create table test (bpm integer check (bpm > 0))")
    with SinkDriver(SqlSink, db.config(offsets_table="offsets")) as sink, pytest.raises(DataError):
        sink.write({"bpm": 1}, {"bpm": -1}, {"bpm": 2})
    assert db.execute("select next_offset, cluster_id from offsets") == [(1, "test")]


@pytest.mark.integration
def test_each_record_is_inserted_once_when_offsets_are_stored_in_the_database(db: Sqlite) -> None:
    def prepare() -> dict[str, object]:
        db.path.unlink(missing_ok=True)
        return db.config(auto_create=True, offsets_table="offsets")

    check_sink(
        SqlSink,
        prepare,
        [{"n": 1}, {"n": 2}],
        lambda: [{"n": n} for (n,) in db.execute("select * from test")],
    )


def test_two_tasks_that_both_own_a_partition_insert_each_record_once(db: Sqlite) -> None:
    config = db.config(auto_create=True, offsets_table="offsets")
    with SinkDriver(SqlSink, config) as old, SinkDriver(SqlSink, config) as new:
        old.write({"n": 0}, {"n": 1})
        new.write({"n": 0})
        new.write({"n": 1}, {"n": 2})
        old.write({"n": 2}, {"n": 3})
    assert db.execute("select * from test") == [(0,), (1,), (2,), (3,)]


def test_a_dropped_table_is_recreated(db: Sqlite) -> None:
    with SinkDriver(
        SqlSink, db.config(auto_create=True, table_name_format="of_${topic}", topics="a.b")
    ) as sink:
        sink.write({"n": 1})
        db.execute('drop table "of_a.b"')
        sink.write({"n": 2})
    assert db.execute('select * from "of_a.b"') == [(2,)]


def test_a_missing_table_is_not_blamed_on_a_record(db: Sqlite) -> None:
    with (
        SinkDriver(SqlSink, db.config(errors_tolerance="all")) as sink,
        pytest.raises(ConnectError, match=r"auto\.create"),
    ):
        sink.write({"n": 1})


@pytest.mark.parametrize("keys", [{"insert_mode": "upsert"}, {"delete_enabled": True}])
def test_settings_that_need_a_key_are_rejected_without_one(db: Sqlite, keys: dict[str, object]) -> None:
    with pytest.raises(ConfigException, match=r"pk\.mode"):
        SinkDriver(SqlSink, db.config(**keys))


def test_a_row_with_cdc_field_names_is_treated_as_a_plain_row(db: Sqlite) -> None:
    with SinkDriver(SqlSink, db.config(auto_create=True)) as sink:
        sink.write({"op": "u", "source": "ward", "before": {"a": 1}, "after": {"a": 2}})
    assert db.execute("select op, source, after from test") == [("u", "ward", '{"a":2}')]


def test_rows_are_rewritten_if_the_database_loses_both_them_and_their_offset(db: Sqlite) -> None:
    with SinkDriver(SqlSink, db.config(topics="t", auto_create=True, offsets_table="offsets")) as sink:
        sink.write({"n": 1}, {"n": 2})
        db.execute("delete from t where n = 2", "update offsets set next_offset = 1")
        with pytest.raises(ConnectError, match="went backwards"):
            sink.write({"n": 3})
        sink.restart()
        sink.write({"n": 4})
    assert db.execute("select n from t") == [(1,), (2,), (3,), (4,)]


def test_rows_are_not_written_to_a_deleted_database_file(db: Sqlite) -> None:
    db.execute("pragma journal_mode = wal")
    with SinkDriver(SqlSink, db.config(auto_create=True)) as sink:
        sink.write({"bed": 1})
        for path in db.path.parent.glob("lab.db*"):
            path.unlink()
        sink.write({"bed": 2})
    assert db.execute("select * from test") == [(2,)]


def test_a_truncate_event_deletes_the_earlier_rows(db: Sqlite) -> None:
    with SinkDriver(SqlSink, db.config(**BY_KEY)) as sink:
        for bed in (1, 2):
            sink.write(event("t", None))
            sink.write(event("c", {"id": bed}), key={"id": bed})
    assert db.execute("select * from test") == [(2,)]


@pytest.mark.parametrize(
    "keys",
    [
        {"table_name_format": "patients"},
        {
            "transforms": "r",
            "transforms_r_type": "RegexRouter",
            "transforms_r_regex": ".*[.](.*)",
            "transforms_r_replacement": "$1",
        },
    ],
)
def test_a_truncate_event_is_invalid_if_two_topics_may_share_its_table(
    db: Sqlite, keys: dict[str, str]
) -> None:
    db.execute("create table patients (id integer primary key)", "insert into patients values (1)")
    config = db.config(**BY_KEY, **keys, topics="north.public.patients,south.public.patients")
    with SinkDriver(SqlSink, config) as sink, pytest.raises(DataError, match="other topics"):
        sink.write(event("t", None) | {"source": {"table": "patients"}})
    assert db.execute("select * from patients") == [(1,)]


@pytest.mark.parametrize("topic", ["patients", "north.patients", "south.public.patients"])
def test_a_truncate_event_is_invalid_if_the_source_may_have_merged_tables_into_its_topic(
    db: Sqlite, topic: str
) -> None:
    db.execute("create table patients (id integer primary key)", "insert into patients values (1)")
    config = db.config(**BY_KEY, topics=topic, table_name_format="patients")
    source = {"name": "north", "db": "lab", "schema": "public", "table": "patients"}
    with SinkDriver(SqlSink, config) as sink, pytest.raises(DataError, match="other tables"):
        sink.write(event("t", None) | {"source": source})
    assert db.execute("select * from patients") == [(1,)]


@pytest.mark.parametrize("topic", ["north.public.a_o", "mirrored.north.public.a_o"])
@pytest.mark.parametrize("place", [{"db": "lab", "schema": "public"}, {"db": "public"}])
def test_a_truncate_event_deletes_the_rows_if_its_topic_belongs_to_that_table(
    db: Sqlite, topic: str, place: dict[str, str]
) -> None:
    db.execute("create table years (id integer primary key)", "insert into years values (1)")
    with SinkDriver(SqlSink, db.config(**BY_KEY, topics=topic, table_name_format="years")) as sink:
        sink.write(event("t", None) | {"source": {"name": "north", "table": "año", **place}})
    assert db.execute("select * from years") == []


def test_delete_events_and_their_tombstones_share_one_statement(
    db: Sqlite, caplog: pytest.LogCaptureFixture
) -> None:
    db.execute("create table test (id integer primary key)")
    with caplog.at_level("INFO", "sqlalchemy.engine"), SinkDriver(SqlSink, db.config(**BY_KEY)) as sink:
        sink.write(*[event("d", None), None] * 3, key={"id": 1})
    assert caplog.text.count("DELETE FROM") == 1
