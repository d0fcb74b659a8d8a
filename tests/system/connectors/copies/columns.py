"""Column types with tricky values. Stored values are interpreted independently of the connectors' code."""

import json
import re
import struct
from collections.abc import Callable
from datetime import UTC, datetime, time, timedelta
from decimal import Decimal
from random import Random
from typing import Any, NamedTuple

LONG = Random(0).randbytes(35_000).hex()
"""Too long for MariaDB's TEXT, and for a row of PostgreSQL even after compression."""


def number(value: Any) -> object:
    exact = Decimal(re.sub("[$,]", "", str(value)))
    return exact if exact.is_finite() else str(exact)


def single(value: Any) -> object:
    return struct.pack("f", float(value))


def binary(value: Any) -> object:
    return bytes.fromhex(value[2:]) if isinstance(value, str) else value


def bits(value: Any) -> object:
    return (
        int(value, 2) if isinstance(value, str) else int.from_bytes(value) if type(value) is bytes else value
    )


def moment(value: Any) -> object:
    if "infinity" in str(value):
        return value
    if str(value).startswith("0000-00-00"):
        return None
    parsed = datetime.fromisoformat(str(value))
    return parsed if parsed.tzinfo else parsed.replace(tzinfo=UTC)


def clock(value: Any) -> object:
    if isinstance(value, timedelta):
        return value
    hours, minutes, seconds = map(float, value.split(":"))
    return timedelta(hours=hours, minutes=minutes, seconds=seconds)


def duration(text: str) -> object:
    seconds = {"D": 86_400, "H": 3600, "M": 60, "S": 1}
    total = sum(Decimal(count) * seconds[unit] for count, unit in re.findall(r"(-?[\d.]+)([DHMS])", text))
    return -total if text.startswith("-") else total


def tree(value: Any) -> Any:
    return json.loads(value, parse_float=Decimal) if isinstance(value, str) else value


def point(value: Any) -> object:
    if str(value).startswith("("):
        return tree(f"[{value[1:-1]}]")
    return [tree(value)["x"], tree(value)["y"]]


def array(meaning: Callable[[Any], object]) -> Callable[[Any], object]:
    return lambda value: [None if item is None else meaning(item) for item in tree(value)]


class ColumnType(NamedTuple):
    """Types of the three databases that hold the same values."""

    postgres: str
    mariadb: str
    sqlite: str
    meaning: Callable[[Any], object]
    values: list[str]
    """Literals of SQL."""
    sources: str = "capture postgres mariadb sqlite"
    refused_by: str = ""
    """The targets and converters that can't hold these values, and must say so."""


PG = "capture postgres"
SERVERS = f"{PG} mariadb"
TEXTS = ["''", "'é😀 ''%s\"'", "'1234'", "'null'", "' a '"]
MOMENTS = ["'2026-03-01 00:00:00'", "'1970-01-01 00:00:01'", "'2026-11-01 05:30:00'"]
DAYS = ["'2026-03-01'", "'1969-12-31'", "'1000-01-01'", "'9999-12-31'"]
# fmt: off
TYPES = [ColumnType(*row) for row in (
    ("boolean", "boolean", "boolean", int, ["true", "false"]),
    ("smallint", "tinyint", "smallint", number, ["-128", "0", "127"]),
    ("integer", "mediumint", "int", number, ["-8388608", "7"]),
    ("bigint", "bigint", "bigint", number, [str(2**63 - 1), str(1 - 2**63)]),
    ("oid", "int unsigned", "bigint", number, [str(2**32 - 1)], SERVERS),
    ("numeric(20)", "bigint unsigned", "text", number, [str(2**64 - 1), "5"], SERVERS),
    ("smallint", "year", "int", number, ["1901", "2155"]),
    ("real", "float", "real", single, ["0.1", "16777215", "-1.2345678e-20"], SERVERS),
    ("float8", "double", "double", float, ["0.1", "0.30000000000000004", "1e22", "-2.5e-40"]),
    ("float8", "double", "double", number, ["'NaN'", "'-Infinity'"], PG, "mariadb sqlite"),
    ("numeric(9,2)", "decimal(9,2)", "numeric(9,2)", number, ["0", "61.5", "-26588.24"]),  # Base64: 1234
    ("numeric(40,20)", "decimal(40,20)", "text", number, [f"{'9' * 20}.{'1' * 20}", "0.00000001"], SERVERS),
    ("numeric", "decimal(40,20)", "text", number, ["1.50", "-12345678901234567890.1"], PG),
    ("money", "decimal(19,2)", "numeric", number, ["'-1234.56'"], "capture"),
    ("varchar(20)", "varchar(20)", "varchar(20)", str, TEXTS),
    ("char(3)", "char(3)", "char(3)", str, ["'abc'"]),
    ("text", "mediumtext", "text", str, [f"'{LONG}'"]),
    ("citext", "tinytext", "clob", str, TEXTS),
    ("mood", "enum('bad','ok')", "text", str, ["'bad'", "'ok'"]),
    ("text", "set('a','b')", "text", str, ["''", "'a,b'"]),
    ("bytea", "mediumblob", "blob", binary, ["x''", "x'00ff'", f"x'{LONG}'"]),
    ("bytea", "varbinary(9)", "blob", binary, ["x'6869'", "x'275c00'"]),
    ("bit(1)", "bit(1)", "int", bits, ["b'0'", "b'1'"], "capture mariadb"),
    ("bit(10)", "bit(10)", "int", bits, ["b'0000000101'", "b'1000000011'"], "capture mariadb"),
    ("date", "date", "date", moment, DAYS),
    ("date", "date", "date", moment, ["'0000-00-00'"], "mariadb"),
    ("date", "date", "date", moment, ["'infinity'"], "capture", "mariadb"),
    ("time(3)", "time(3)", "time", clock, ["'00:00:00'", "'23:59:59.999'"]),
    ("time", "time(6)", "time", clock, ["'00:00:00.000001'", "'24:00:00'"], "capture"),
    ("timetz", "text", "text", time.fromisoformat, ["'03:04:05.6+02'"], PG),
    ("timestamp(0)", "datetime", "datetime", moment, MOMENTS),
    ("timestamp(3)", "datetime(3)", "datetime", moment, [*MOMENTS, "'1950-01-02 03:04:05.678'"]),
    ("timestamp", "datetime(6)", "timestamp", moment, ["'9999-12-31 23:59:59.999999'", *MOMENTS]),
    ("timestamp", "datetime", "datetime", moment, ["'0000-00-00 00:00:00'"], "mariadb"),
    ("timestamp", "datetime", "datetime", moment, ["'-infinity'"], "capture", "mariadb"),
    ("timestamptz", "timestamp(6)", "datetime", moment, [*MOMENTS, "'2026-01-02 03:04:05.678901'"]),
    ("interval", "text", "text", duration, ["'3 days 04:05:06.7'", "'-1.5 seconds'"], "capture"),
    ("jsonb", "json", "text", tree, ["""'{"a": [0.10000000000000000001, null]}'""", f"""'["{LONG}"]'"""]),
    ("json", "longtext", "json", tree, ["'{}'", "'[1, true]'"]),
    ("uuid", "uuid", "text", str, ["'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'"]),
    ("inet", "inet6", "text", str, ["'::1'"]),
    ("macaddr", "text", "text", str, ["'08:00:2b:01:02:03'"], PG),
    ("xml", "text", "text", str, ["'<a/>'"], PG),
    ("tsvector", "text", "text", str, ["'a:1 b:2'"], PG),
    ("daterange", "text", "text", str, ["'[2026-01-01,2026-02-01)'", "'empty'"], PG),
    ("hstore", "json", "text", tree, ["""'a=>1, "b c"=>NULL'"""], "capture"),
    ("point", "json", "text", point, ["'(1.5,-2)'"], "capture"),
    ("integer[]", "json", "text", array(number), ["'{1,NULL}'"], PG, "Protobuf"),
    ("text[]", "json", "text", array(str), ["'{}'", """'{"a,","NULL",""}'""", f"'{{{LONG}}}'"], PG),
    ("boolean[]", "json", "text", array(int), ["'{t,f}'"], PG),
    ("mood[]", "json", "text", array(str), ["'{ok}'"], PG),
    ("float8[]", "json", "text", array(number), ["'{0.1,NaN}'"], PG),
    ("numeric(4,1)[]", "json", "text", array(number), ["'{1.5,-2}'"], PG),
    ("timestamp(3)[]", "json", "text", array(moment), ["'{2026-03-01}'"], PG),
)]
# fmt: on
KEYS = [
    ColumnType("bigint", "bigint", "bigint", number, list(map(str, range(-3, 30)))),
    ColumnType(
        "text",
        "varchar(9) collate utf8mb4_nopad_bin",
        "text",
        str,
        [f"'{letter}{' ' * blanks}'" for letter in "aAáeEéoOó" for blanks in range(4)],
    ),
    ColumnType("timestamp(3)", "datetime(3)", "datetime", moment, [f"'{1950 + n}-03-01'" for n in range(33)]),
    ColumnType("numeric(4,1)", "decimal(4,1)", "numeric(4,1)", number, [f"{n}.5" for n in range(33)]),
]
