"""Converts queries to and from URL paths, such as `/word-counts/hello` or `/means/ana?start=0&end=60000`."""

from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import quote, unquote_to_bytes, urlencode

from ottla.client.serdes.serde import Integer, Long, Serde, base_serde
from ottla.streams.queries.key_query import KeyQuery
from ottla.streams.queries.positions import bound_records, format_position, parse_position
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.state.window_keys import Windowed
from ottla.streams.topology.graph import Topology

_COMMON: Final = ("after", "partition", "allow_stale", "with_position", "local", "from_ms", "to_ms")
_NUMBERS: Final = ("partition", "from_ms", "to_ms", "as_of_ms", "start", "end")


def path_of(query: KeyQuery, format_: Serde[Any], *, local: bool = False) -> str:
    """Return a query's URL path. With `local`, the receiving process won't forward the query."""
    key = query.key_in(format_)
    parameters: dict[str, object] = {
        "as_of_ms": query.as_of_ms,
        "after": format_position(query.after) or None,
        "partition": query.partition,
        "allow_stale": "true" if query.allow_stale else None,
        "local": "true" if local else None,
    }
    if key is not query.key:
        parameters["start"] = query.key.start_ms
        parameters["end"] = query.key.end_ms
    if query.kind != "value":
        parameters["from_ms"] = query.from_ms
        parameters["to_ms"] = query.to_ms

    data = format_.serialize(key) or b""
    base = base_serde(format_)
    if data and isinstance(base, Long | Integer):  # integers are decimal in URLs, so people can type them
        data = b"%d" % base.deserialize(data)
    return build_path(query.store, data, parameters)


def build_path(store: str, key: bytes, parameters: Mapping[str, object]) -> str:
    """Build a URL path, omitting parameters whose value is None."""
    given = {name: value for name, value in parameters.items() if value is not None}
    return f"/{quote(store)}/{quote(key, safe='')}?{urlencode(given)}".removesuffix("?")


def read_key(format_: Serde[Any], path: str) -> Any:
    """Parse the key at the end of a path. Raises ValueError or TypeError if it is invalid."""
    data = unquote_to_bytes(path.rpartition("/")[2])
    base = base_serde(format_)
    if isinstance(base, Long | Integer):
        data = base.serialize(int(data))
    return format_.deserialize(data)


def read_query(topology: Topology, store: str, key: Any, parameters: Mapping[str, str]) -> KeyQuery:
    """Build a query from URL parameters. Raises ValueError if they are invalid."""
    has_windows = topology.stores[store].retention_ms is not None
    allowed = (*_COMMON, "start", "end") if has_windows else (*_COMMON, "as_of_ms")
    if unknown := sorted(set(parameters).difference(allowed)):
        raise ValueError(f"{store} has no parameter {unknown[0]}. Valid parameters: {', '.join(allowed)}")

    numbers = {name: _read_number(name, parameters[name]) for name in _NUMBERS if name in parameters}
    query = KeyQuery(
        store,
        key,
        after=bound_records(topology, store, parse_position(parameters.get("after", ""))),
        partition=numbers.pop("partition", None),
        allow_stale=read_flag(parameters, "allow_stale"),
    )

    if numbers.keys() == {"start", "end"}:
        return query._replace(key=Windowed(key, numbers["start"], numbers["end"]))
    if not has_windows and numbers.keys() <= {"as_of_ms"}:
        return query._replace(as_of_ms=numbers.get("as_of_ms"))
    if not numbers.keys() <= {"from_ms", "to_ms"}:
        single = "the start and end of one window" if has_windows else "as_of_ms"
        raise ValueError(f"Pass either {single}, or a time range with from_ms and to_ms.")

    from_ms = numbers.get("from_ms", 0)
    to_ms = numbers.get("to_ms", TIME_MAX)
    return query._replace(kind="windows" if has_windows else "versions", from_ms=from_ms, to_ms=to_ms)


def read_flag(parameters: Mapping[str, str], name: str) -> bool:
    """Return whether a parameter is `true`. Raises ValueError."""
    text = parameters.get(name, "false")
    if text not in ("true", "false"):
        raise ValueError(f"{name}={text} must be true or false.")
    return text == "true"


def _read_number(name: str, text: str) -> int:
    if not text.isdecimal() or int(text) > TIME_MAX:
        expected = "a partition number" if name == "partition" else "a time in milliseconds since 1970"
        raise ValueError(f"{name}={text} is not {expected}.")
    return int(text)
