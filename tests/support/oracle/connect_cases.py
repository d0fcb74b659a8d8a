"""Generate records and configurations for Connect's converters and transformations, in the form that Java
reads."""

import json
import re
import struct
from base64 import b64encode
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from random import Random
from typing import Any

Json = dict[str, Any]
CONNECT = "org.apache.kafka.connect."
JSON = CONNECT + "json.JsonConverter"
STRING = CONNECT + "storage.StringConverter"
HEADER = CONNECT + "storage.SimpleHeaderConverter"
BINARY = [
    f"{CONNECT}converters.{name}Converter"
    for name in ["Boolean", "ByteArray", "Short", "Integer", "Long", "Float", "Double"]
]
NAMES = ["a", "b", "id", "bed", "bpm", "time", "patient", "x.y", "é", "Aa", "BB", "unit", "ward", "q", "name"]
TEXTS = [
    *(
        "",
        " ",
        "7",
        "-12",
        "+5",
        "007",
        "300",
        "1.5",
        "1e3",
        " 2.5 ",
        "0x1p3",
        "1f",
        "NaN",
        "true",
        "TRUE",
        "no",
    ),
    *("José", "日本", "😀", 'a"b', "a\\u001f", "\x00\x1f\x7f\n\t\b", "\u2028/", "99999999999", "2024-02-29"),
]
HEADER_TEXTS = [
    *(text for text in TEXTS if '"' not in text),
    *(
        "null",
        " true ",
        "-0",
        "1.0",
        "1.10",
        "40000",
        "3.14159265",
        "1e40",
        "1e400",
        "1e-60",
        "9" * 19,
        "-",
        "+x",
    ),
    *(
        "12:30:15.250Z",
        "2024-02-29T12:30:15.250Z",
        "12\\:30\\:15.250Z",
        "a:b",
        "a, b",
        "[",
        "{",
        "[a]",
        "[1,,2]",
    ),
    *(
        "[]",
        "{}",
        "[1, 2,]",
        "[1,300,2.5]",
        '[1,"a"]',
        "[1,null]",
        "[null]",
        "[[1],[2]]",
        "[0.1,1e40]",
        "[true]",
    ),
    *(
        '{"a":1,"b":70000}',
        '{"a":1,"b":"x"}',
        '{1:"a"}',
        '{"a":null}',
        '{"a":[1],"b":[]}',
        '{"a" 1}',
        '["a\\"b"]',
    ),
    *('["2024-02-29"]', "[12:30:15.250Z]", '["a, b"]', '{1:1,"a":2.5}', '"quoted"'),
]
FORMATS = [
    *(
        "yyyy-MM-dd",
        "yyyyMMdd",
        "yyyyMMddHHmmssSSS",
        "yyyy-MM-dd'T'HH:mm:ss.SSSXXX",
        "dd/MM/yy hh:mm a",
        "HH:mm",
    ),
    *(
        "EEE, d MMM yyyy HH:mm:ss Z",
        "EEEE MMMM d yyyy G z",
        "YYYY-'W'ww-u",
        "yyyy D k K a ''x'' X",
    ),
    *("yyyy MM W E", "yyyy LLL F EEE zzzz", "yyyy-MM-dd HH:mm:ss,SSS", "y-M-d H:m:s XX", "'o''clock' h a"),
]
DATE_TEXTS = {
    "yyyy-MM-dd": ["%Y-%m-%d", " %Y- %m-%d", "%Y/%m/%d", "%Y-%m"],
    "yyyyMMdd": ["%Y%m%d", "%Y%m"],
    "yyyyMMddHHmmssSSS": ["%Y%m%d%H%M%S123"],
    "yyyy-MM-dd'T'HH:mm:ss.SSSXXX": [
        f"%Y-%m-%dT%H:%M:%S.250{zone}" for zone in ("Z", "+05:30", "-0800", "", "+24:00")
    ],
    "dd/MM/yy hh:mm a": ["%d/%m/%y %I:%M %p", "%d/%m/%Y 12:00 am"],
    "HH:mm": ["%H:%M", "24:00"],
    "EEE, d MMM yyyy HH:mm:ss Z": [
        f"%a, %d %B %Y %X {zone}" for zone in ("-0700", "GMT", "PDT", "GMT+1:00", "CET")
    ],
    "EEEE MMMM d yyyy G z": ["%A %b %d %Y AD UTC", "monday MAY 4 2026 AD EST"],
    "YYYY-'W'ww-u": ["%Y-W07-%u"],
    "yyyy D k K a ''x'' X": ["%Y %j 24 0 AM 'x' +02"],
    "yyyy MM W E": ["%Y %m 2 %a"],
    "yyyy LLL F EEE zzzz": ["%Y %b 2 %a UTC"],
    "y-M-d H:m:s XX": ["%y-%m-%d %X -0130", "%Y-%m-%d %X Z"],
}
_BITS = {"int8": 8, "int16": 16, "int32": 32, "int64": 64}
_LOGICAL = {"Decimal": "bytes", "Date": "int32", "Time": "int32", "Timestamp": "int64"}
_PRIMITIVES = [*_BITS, "float", "double", "boolean", "string", "string", "bytes", *_LOGICAL]
_CAST_TYPES = [*_BITS, "float32", "FLOAT64", "boolean", "string", "string"]
_DAY_MS = 86_400_000


class Cases:
    """Cases from one seed. They avoid the differences that docs/compatibility.md lists."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.pick: Callable[[Any], Any] = self.random.choice

    def case(self) -> Json:
        """Return a record as hexadecimal bytes, with a converter to read it, steps, and one to write it."""
        kinds = [self._of_json] * 12 + [self._of_header, self._of_binary, self._of_time, self._of_time]
        reader, key, value, steps = self.pick(kinds)()
        writer = self.pick(
            [reader, self._json(), self._json(), self._json(), {"type": STRING}, {"type": HEADER}]
        )
        return {
            "reader": reader,
            "writer": writer,
            "steps": steps,
            "topic": self.pick(["vitals", "icu.bed-7", "a_b"]),
            "timestamp": self.pick([None, *[self._wall_ms()] * 5]),
            "key": key and key.hex(),
            "value": value and value.hex(),
            "headers": [
                [name, self.pick(HEADER_TEXTS).encode().hex()] for name in self._names(0, 2, NAMES[:4])
            ],
        } | {name: "" for name, data in (("key", key), ("value", value)) if data == b""}

    def _of_json(self) -> tuple[Json, bytes | None, bytes | None, list[Json]]:
        reader = self._json()
        schema = self._schema(3, self.pick(["struct"] * 5 + [None]))
        key, value = self._value(schema), self._value(schema)
        if reader["schemas.enable"] == "true":
            if self._chance(0.1):
                reader["schema.content"] = json.dumps(schema)
            else:
                written = self.pick([schema] * 9 + [None])
                key, value = ({"schema": written, "payload": each} for each in (key, value))
        names = [each["field"] for each in schema.get("fields", [])] or NAMES
        steps = [self._step(names) for _ in range(self.pick([0, 1, 1, 1, 1, 2]))]
        data = [self._dump(each) for each in (key, value)]
        if "schema.content" in reader:  # Java makes up a value, such as 0, for empty data
            data = [each or None for each in data]
        return reader, data[0], data[1], steps

    def _of_header(self) -> tuple[Json, bytes | None, bytes | None, list[Json]]:
        reader = self.pick([{"type": HEADER}, {"type": STRING, "converter.encoding": self._encoding()}])
        texts = [
            self.pick(HEADER_TEXTS).encode(reader.get("converter.encoding", "utf-8"), "replace") for _ in "kv"
        ]
        return reader, texts[0], texts[1], [self._step(NAMES) for _ in range(self.pick([0, 0, 1]))]

    def _of_binary(self) -> tuple[Json, bytes | None, bytes | None, list[Json]]:
        name = self.pick(BINARY)
        layout = dict(zip(BINARY, "?qhiqfd", strict=True))[name]
        number = self._float() if layout in "fd" else self._integer(16)
        data = self.pick([struct.pack(f">{layout}", number)] * 5 + [b"", b"\x02\x03\x04"])
        return {"type": name}, None, data, []

    def _of_time(self) -> tuple[Json, bytes | None, bytes | None, list[Json]]:
        pattern = self.pick(FORMATS)
        schema = self._schema(0, self.pick(["int64", "string", "string", "Date", "Time", "Timestamp"]))
        step = self._plugin("TimestampConverter$Value", format=pattern, field=self.pick(["", "time"]))
        step["target.type"] = self.pick(["string", "string", "unix", "Date", "Time", "Timestamp"])
        step["unix.precision"] = self.pick(["seconds", "milliseconds", "microseconds", "nanoseconds"])
        value = self._value(schema)
        if schema["type"] == "string":
            if re.search("[zZ]", pattern):  # Java goes on in the time zone whose name it has read last
                step["target.type"] = "unix"
            at = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=self._wall_ms())
            value = at.strftime(self.pick(DATE_TEXTS.get(pattern, ["%Y"])))
        elif "name" not in schema:
            value = self._wall_ms() // 1000 * {"s": 1, "n": 10**9}.get(step["unix.precision"][0], 1001)
        if step["field"]:
            schema, value = {"type": "struct", "fields": [schema | {"field": "time"}]}, {"time": value}
        return (
            {"type": JSON},
            None,
            self._dump({"schema": self.pick([schema, schema, None]), "payload": value}),
            [step],
        )

    def _step(self, present: list[str]) -> Json:
        names = self._names(1, 3, [*present, *present, *present, "other"])
        listed, name, pick = ",".join(names), names[0], self.pick
        side = pick(["$Key", "$Value"])
        inserted = {
            f"{kind}.field": f"{pick([kind, kind, kind, name])}{pick(['', '?', '!'])}"
            for kind in self._names(0, 3, ["topic", "partition", "offset", "timestamp", "static"])
        }
        choices: dict[str, Json] = {
            f"Cast{side}": {
                "spec": pick(
                    [
                        *[",".join(f"{n}:{pick(_CAST_TYPES)}" for n in names)] * 8,
                        pick(_CAST_TYPES),
                        pick(["", "a:b:c", "a:bytes", "int8,a:int8"]),
                    ]
                )
            },
            "DropHeaders": {"headers": pick(["a", "a,b", "a,a", "", "a,,b"])},
            f"ExtractField{side}": {
                "field": pick([name, name, f"`{name}`", f"{name}.{pick(NAMES)}", f"`{name}`.a", "`a", "a."]),
                "field.syntax.version": pick(["V1", "v2"]),
            },
            "Filter": {},
            f"Flatten{side}": pick([{}, {"delimiter": "_"}]),
            f"HeaderFrom{side}": {
                "fields": listed,
                "headers": pick(
                    [listed] * 5 + ["h", ",".join("h" for _ in names), ",".join("" for _ in names)]
                ),
                "operation": pick(["move", "copy"]),
            },
            f"HoistField{side}": {"field": name},
            f"InsertField{side}": inserted | pick([{}, {"static.value": "icu"}, {"static.value": "7"}]),
            "InsertHeader": {
                "header": name,
                "value.literal": pick([text for text in HEADER_TEXTS if text.isprintable()]),
            },
            f"MaskField{side}": {"fields": listed}
            | pick([{}, {}, {"replacement": pick(["***", "300", "1.50", " "])}]),
            "RegexRouter": {
                "regex": pick([".*", r"(\w+)\.(?<bed>.*)", "(.)(.*?)", "v|(vitals)", "("]),
                "replacement": pick(["x", "$1-$0", "$10", r"\$\\$0"]),
            },
            f"ReplaceField{side}": pick(
                [
                    {"exclude": listed},
                    {"include": listed},
                    {"renames": f"{name}:{pick(NAMES)}"},
                    {"include": listed, "exclude": name},
                    {"renames": "a"},
                ]
            ),
            f"SetSchemaMetadata{side}": pick([{}, {"schema.name": "Pulse"}, {"schema.version": "2"}]),
            f"TimestampConverter{side}": {"field": name, "target.type": pick(["unix", "string", "Timestamp"])}
            | pick([{}, {"format": pick(["yyyy-MM-dd", "b", "'"])}]),
            "TimestampRouter": pick(
                [{}, {"timestamp.format": pick(FORMATS), "topic.format": "${timestamp}$1${topic}"}]
            ),
            "ValueToKey": {"fields": pick([listed, listed, f"{listed},{name}"])},
            "predicates.HasHeaderKey": {"name": pick(["a", "b", ""])},
            "predicates.RecordIsTombstone": {},
            "predicates.TopicNameMatches": {"pattern": pick(["vit", r"\w+", r"icu\..*", "["])},
        }
        kind = pick([*choices, *(each for each in choices if "$" in each), f"Cast{side}", f"Cast{side}"])
        return self._plugin(kind, **choices[kind])

    def _plugin(self, name: str, /, **settings: str) -> Json:
        replaces = self.pick(["true", "false"])
        return {"type": f"{CONNECT}transforms.{name}", "replace.null.with.default": replaces, **settings}

    def _json(self) -> Json:
        return {
            "type": JSON,
            "schemas.enable": self.pick(["true", "true", "false"]),
            "decimal.format": self.pick(["BASE64", "numeric"]),
            "replace.null.with.default": self.pick(["true", "false"]),
        }

    def _schema(self, depth: int, kind: str | None = None) -> Json:
        kind = kind or self.pick(_PRIMITIVES + ["struct", "struct", "array", "map"] * (depth > 0))
        schema: Json = {"type": _LOGICAL.get(kind, kind), "optional": self._chance(0.5)}
        if kind in _LOGICAL:
            schema |= {"name": f"{CONNECT}data.{kind}", "version": 1}
        elif self._chance(0.1):
            schema |= {"name": "Vital", "version": 3, "doc": "A sign.", "parameters": {"z": "1", "a": "2"}}
        if kind == "Decimal":
            schema["parameters"] = {"scale": str(self.pick([0, 2, 9, -2]))}
        elif kind == "struct":
            names = self._names(0, 14 if self._chance(0.1) else 4, NAMES)
            schema["fields"] = [self._schema(depth - 1) | {"field": name} for name in names]
        elif kind == "array":
            schema["items"] = self._schema(depth - 1)
        elif kind == "map":
            keys = {"type": self.pick(["string", "string", "int32", "int64", "boolean", "double"])}
            schema |= {"keys": keys, "values": self._schema(depth - 1)}
        if self._chance(0.25) and "struct" not in json.dumps(schema):  # Kafka refuses a struct as a default
            schema["default"] = self._value(schema)
        return schema

    def _value(self, schema: Json) -> Any:
        if self._chance(0.2 if schema.get("optional") or "default" in schema else 0.003):
            return None
        match schema.get("name", "").partition(".data.")[2] or schema["type"]:
            case "struct":
                return {each["field"]: self._value(each) for each in schema["fields"]}
            case "array":
                return [self._value(schema["items"]) for _ in range(self.random.randrange(3))]
            case "map":
                pairs = [
                    [self._value(schema[part]) for part in ("keys", "values")]
                    for _ in range(self.pick([0, 1, 4]))
                ]
                return dict(pairs) if schema["keys"]["type"] == "string" else pairs
            case kind:
                return self._primitive(kind)

    def _primitive(self, kind: str) -> Any:
        if kind in _BITS:
            return self._integer(_BITS[kind])
        encoded = b64encode(self.random.randbytes(self.pick([1, 2, 3, 5]))).decode()
        return {
            "float": self._float(),
            "double": self.pick([self._float(), self.random.uniform(-1e3, 1e3), 1e10, -1e-5, 1.5e300]),
            "boolean": self._chance(0.5),
            "string": self.pick(TEXTS),
            "bytes": encoded,
            "Decimal": encoded,
            "Date": self._wall_ms() // _DAY_MS,
            "Time": self._wall_ms() % _DAY_MS,
            "Timestamp": self._wall_ms(),
        }[kind]

    def _integer(self, bits: int) -> int:
        limit = 2 ** (bits - 1)
        return int(
            self.pick(
                [0, -1, limit - 1, -limit, self.random.randrange(-limit, limit), self.random.randrange(100)]
            )
        )

    def _float(self) -> float:
        return float(self.pick([0, 0.1, 36.6, -2.5e-4, 1e7, 130, round(self.random.uniform(-999, 999), 5)]))

    def _wall_ms(self) -> int:
        new_year = 1_735_689_600_000 + self.random.randrange(-4, 4) * _DAY_MS
        return int(self.pick([0, new_year, *[self.random.randrange(2_100_000_000_000)] * 4]))

    def _dump(self, value: Any) -> bytes | None:
        data = json.dumps(value, ensure_ascii=self._chance(0.5), indent=self.pick([None, None, 1])).encode()
        odd = [
            None,
            None,
            None,
            b"",
            data[:-1] + b"\\" * data.endswith((b"}", b'"')),
            b"\xef\xbb\xbf" + data,
            data.replace(b": 1", b": 001"),
        ]
        return self.pick(odd) if self._chance(0.05) else data

    def _encoding(self) -> str:
        return str(
            self.pick(["UTF-8", "UTF-16", "UTF-16LE", "UTF-32", "ISO-8859-1", "US-ASCII", "windows-1252"])
        )

    def _names(self, least: int, most: int, names: list[str]) -> list[str]:
        return list(dict.fromkeys(self.pick(names) for _ in range(self.random.randint(least, most))))

    def _chance(self, probability: float) -> bool:
        return self.random.random() < probability
