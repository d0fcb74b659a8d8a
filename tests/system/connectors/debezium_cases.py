"""Tables, changes and settings for which our records must match Debezium's."""

from typing import Final

from ottla.connect.values.debezium import PLACEHOLDER

CONNECTOR: Final = "io.debezium.connector.postgresql.PostgresConnector"
_UNWRAP: Final = {"transforms": "t", "transforms.t.type": "io.debezium.transforms.ExtractNewRecordState"}
_ROUTE: Final = {"transforms": "t", "transforms.t.type": "io.debezium.transforms.outbox.EventRouter"}
_KINDS: Final = {
    "boolean": "true",
    "smallint": "-2",
    "integer": "3",
    "bigint": "9223372036854775807",
    "real": "0.1",
    "double precision": "1e-7",
    "numeric(5,2)": "61.5",
    "numeric(20)": "-128",
    "numeric": "1.234",
    "money": "'-1234.56'",
    "text": "E'é\\t\\\\N\\n\\\\'",
    "varchar(5)": "''",
    "char(3)": "'a'",
    "bytea": "'\\x00ff'",
    "date": "'1950-01-02'",
    "time": "'03:04:05.678901'",
    "time(3)": "'03:04:05.678'",
    "timetz": "'03:04:05.6+02'",
    "timestamp": "'1950-01-02 03:04:05.678901'",
    "timestamp(0)": "'2026-01-02 03:04:05'",
    "timestamp(6)": "'infinity'",
    "timestamptz": "'2026-01-02 03:04:05.678901+01'",
    "timestamptz(3)": "'2026-01-02 03:04:05.6+01'",
    "timestamptz(0)": "'2026-01-02 03:04:05+01'",
    "timestamptz(5)": "'-infinity'",
    "interval": "'1 year 2 months -3 days 04:05:06.7'",
    "json": """'{"a":  1}'""",
    "jsonb": """'{"a":  1}'""",
    "xml": "'<a/>'",
    "uuid": "'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'",
    "mood": "'ok'",
    "positive": "5",
    "inet": "'10.0.0.1'",
    "cidr": "'10.0.0.0/8'",
    "macaddr": "'08:00:2b:01:02:03'",
    "bit(1)": "'1'",
    "bit(10)": "'1000000011'",
    "varbit": "'101'",
    "oid": "7",
    "point": "'(1.5,2)'",
    "int4range": "'[1,5)'",
    "daterange": "'[2026-01-01,2026-02-01)'",
    "hstore": """'a=>1, "b c"=>NULL'""",
    "citext": "'Ab'",
    "integer[]": "'{1,NULL}'",
    "text[]": """array['a,"', 'NULL', null, '']""",
    "numeric(4,1)[]": "'{1.5}'",
    "date[]": "'{2026-01-02}'",
    "timestamp[]": "'{2026-01-02 03:04:05}'",
    "uuid[]": "'{}'",
    "mood[]": "'{ok}'",
}
_ROW: Final = ", ".join(_KINDS.values())
_LARGE: Final = "(select string_agg(md5(n::text), '') from generate_series(1, 300) n)"
_EVENT: Final = (
    "insert into outbox values ('a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a1{}', 'stay', '7', 'Admitted', {})"
)

BEFORE: Final = f"""
    create extension hstore; create extension citext;
    create type mood as enum ('bad', 'ok'); create domain positive as integer check (value > 0);
    create table kinds (id int primary key, {", ".join(f'"{kind}" {kind}' for kind in _KINDS)});
    insert into kinds values (1, {_ROW}); insert into kinds values (2);
    create table beds (
        id serial primary key, ward text not null default 'A', bpm int not null, note text, since date,
        floor smallint default -1, added timestamptz not null default '2026-01-01 00:00:00Z'
    );
    insert into beds values (1, 'B', 60, 'a'), (2, 'B', 70, null), (3, 'B', 80, null);
    create table reports (id int primary key, version int, body text, scan bytea, data jsonb);
    create table "Full Rows" (a int, b text, c text); alter table "Full Rows" replica identity full;
    insert into "Full Rows" values (0, 'z');
    create table pairs (b int, a int, c int, primary key (a, b));
    create table outbox (id uuid primary key, aggregatetype text, aggregateid text, type text, payload jsonb);
    create table people (id int primary key, a text, b varchar(20), c text, d text, e bytea);
    insert into people values (1, 'é😀', 'Ada', 'Ada', 'Ada', 'Ada'); insert into people values (2);
    create table last (id int primary key);
"""
CHANGES: Final = (
    f"insert into kinds values (3, {_ROW}); insert into kinds values (4); delete from kinds where id = 3",
    "insert into beds values (4, 'C', 90, 'b'); update beds set bpm = 61 where id = 1",
    "delete from beds where id = 2",
    "update beds set id = 9 where id = 3",
    "alter table beds add unit text default 'bpm'; alter table beds drop since;"
    "update beds set bpm = 1 where id = 9",
    f"insert into reports values (1, 1, {_LARGE}, {_LARGE}::bytea, to_jsonb({_LARGE}))",
    "update reports set version = 2",
    f"""insert into "Full Rows" values (1, 'a', {_LARGE}); update "Full Rows" set b = 'b' where a = 1""",
    'delete from "Full Rows" where a = 0',
    "insert into pairs values (1, 2, 3); truncate pairs",
    _EVENT.format(1, """'{"bed": 7, "signs": [1.5], "who": {"name": "K"}}'"""),
    _EVENT.format(2, "null") + "; delete from outbox",
    "insert into last values (1)",
)
CASES: Final = {
    "plain": {"interval.handling.mode": "numeric", "unavailable.value.placeholder": PLACEHOLDER},
    "modes": {
        "table.include.list": r"public\.(kinds|pairs|beds)",
        "column.exclude.list": r"public\.beds\.note",
        "decimal.handling.mode": "string",
        "binary.handling.mode": "hex",
        "interval.handling.mode": "string",
        "hstore.handling.mode": "map",
        "time.precision.mode": "adaptive_time_microseconds",
        "tombstones.on.delete": "false",
        "skipped.operations": "none",
        "message.key.columns": "public.beds:id,ward",
    },
    "doubles": {
        "table.include.list": r"public\.(kinds|reports)",
        "column.exclude.list": r".*\.timestamp\(6\),.*\.scan",
        "decimal.handling.mode": "double",
        "interval.handling.mode": "numeric",
        "time.precision.mode": "connect",
        "binary.handling.mode": "base64",
        "snapshot.mode": "no_data",
        "unavailable.value.placeholder": PLACEHOLDER.upper(),
    },
    "masked": {
        "table.include.list": r"public\.people",
        "column.mask.hash.SHA-256.with.salt.Pepper": r".*\.a",
        "column.mask.hash.v2.SHA-512.with.salt.Pepper": r".*\.b",
        "column.mask.with.5.chars": r".*\.c",
        "column.truncate.to.2.chars": r".*\.d,.*\.e",
    },
    "unwrapped": {"table.include.list": r"public\.beds", **_UNWRAP},
    "rewritten": {
        "table.include.list": r"public\.beds",
        **_UNWRAP,
        "transforms.t.delete.tombstone.handling.mode": "rewrite",
        "transforms.t.replace.null.with.default": "false",
        "transforms.t.add.fields": "op,table,source.schema,db:origin_db",
        "transforms.t.add.headers": "op,source.table",
    },
    "outbox": {"table.include.list": r"public\.outbox", **_ROUTE},
    "expanded": {
        "table.include.list": r"public\.outbox",
        **_ROUTE,
        "transforms.t.route.topic.replacement": "expanded.${routedByValue}",
        "transforms.t.table.expand.json.payload": "true",
        "transforms.t.table.fields.additional.placement": "type:header:kind,type:envelope",
        "transforms.t.route.tombstone.on.empty.payload": "true",
    },
}
LAST_RECORDS: Final = {
    "plain.public.last": 1,
    "modes.public.pairs": 2,
    "doubles.public.reports": 2,
    "masked.public.people": 2,
    "unwrapped.public.beds": 9,
    "rewritten.public.beds": 9,
    "outbox.event.stay": 2,
    "expanded.stay": 2,
}
"""For each case: the topic of its last change, and the number of records there."""
