"""Queries as the paths of URLs, such as `/word-counts/hello` or `/means/ana?start=0&end=60000`."""

from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import quote, unquote_to_bytes, urlencode

from ottla.client.producing.deliveries import RecordMetadata
from ottla.client.serde import Long, Serde
from ottla.streams.queries.key_query import KeyQuery
from ottla.streams.state.segments import TIME_MAX
from ottla.streams.state.window_keys import Windowed

_PARAMETERS: Final = ("after", "as_of_ms")
_WINDOW_PARAMETERS: Final = ("after", "from_ms", "to_ms", "start", "end")


def path_of(query: KeyQuery, format_: Serde[Any]) -> str:
    """Return the path of a query. `format_` is that of the key without its window."""
    key, parameters = query.plain_key, dict[str, object]()
    text = str(key).encode() if isinstance(format_, Long) else format_.serialize(key)
    if isinstance(query.key, Windowed):
        parameters["start"], parameters["end"] = query.key.start_ms, query.key.end_ms
    if query.period_ms is not None:
        parameters["from_ms"], parameters["to_ms"] = query.period_ms
    if query.as_of_ms is not None:
        parameters["as_of_ms"] = query.as_of_ms
    if query.after is not None:
        parameters["after"] = ":".join(map(str, query.after))
    return f"/{quote(query.store)}/{quote(text or b'', safe='')}?{urlencode(parameters)}".removesuffix("?")


def read_key(format_: Serde[Any], path: str) -> Any:
    """Return the key at the end of a path. Raises ValueError, TypeError."""
    data = unquote_to_bytes(path.rpartition("/")[2])
    return int(data) if isinstance(format_, Long) else format_.deserialize(data)


def read_query(store: str, key: Any, parameters: Mapping[str, str], *, has_windows: bool) -> KeyQuery:
    """Return the query with the parameters of a URL. Raises ValueError."""
    known = _WINDOW_PARAMETERS if has_windows else _PARAMETERS
    if unknown := sorted(set(parameters).difference(known)):
        raise ValueError(f"{store} has no parameter {unknown[0]}. It has: {', '.join(known)}")
    times = {name: _read_time(name, text) for name, text in parameters.items() if name != "after"}
    after = _read_position(parameters["after"]) if "after" in parameters else None
    if not has_windows:
        return KeyQuery(store, key, times.get("as_of_ms"), after=after)
    if times.keys() == {"start", "end"}:
        return KeyQuery(store, Windowed(key, times["start"], times["end"]), after=after)
    if times.keys() & {"start", "end"}:
        raise ValueError("Pass either start and end of one window, or a period with from_ms and to_ms.")
    return KeyQuery(store, key, None, (times.get("from_ms", 0), times.get("to_ms", TIME_MAX)), after)


def _read_time(name: str, text: str) -> int:
    if not text.isdecimal() or int(text) > TIME_MAX:
        raise ValueError(f"{name}={text} is not a time in milliseconds since 1970.")
    return int(text)


def _read_position(text: str) -> RecordMetadata:
    try:
        topic, partition, offset = text.split(":")
        return RecordMetadata(topic, int(partition), int(offset))
    except ValueError:
        raise ValueError(f"after={text} does not have the form topic:partition:offset.") from None
