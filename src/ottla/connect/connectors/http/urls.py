"""URL parsing and templating. Errors only ever show a URL's origin, because its path may be secret."""

import re
from typing import Final, NamedTuple
from urllib.parse import quote, urlsplit

from ottla.config.config_exception import ConfigException
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import SinkRecord
from ottla.connect.connectors.http.bodies import as_bytes, field_of
from ottla.connect.values.plain_form import plain_value

_VARIABLE: Final = re.compile(r"\$\{([^}]+)\}")
_TARGET_LENGTH_MAX: Final = 8_000


class Url(NamedTuple):
    """A URL without credentials."""

    origin: str
    """The scheme, host and port, such as `https://lab.example:8443`."""
    target: str
    """The path with the query."""

    @property
    def has_variables(self) -> bool:
        return _VARIABLE.search(self.target) is not None


def parse_url(key: str, text: str) -> Url:
    """Parse a URL setting, raising ConfigException if it is invalid."""
    try:
        url = urlsplit(text)
        is_valid = url.scheme in ("http", "https") and url.hostname and url.port != 0
    except ValueError:
        is_valid = False

    if not is_valid or "$" in url.netloc:
        raise ConfigException(f"{key} must be an address such as https://lab.example/api.")
    if "@" in url.netloc:
        raise ConfigException(
            f"{key} must not contain credentials. Use connection.user and connection.password."
        )

    return Url(f"{url.scheme}://{url.netloc}", f"{url.path or '/'}{'?' * bool(url.query)}{url.query}")


def escaped(target: str) -> str:
    """Escape characters that aren't allowed in a request line, leaving existing escapes alone."""
    return quote(target, safe="%/?&=:@!$'()*+,;", errors="replace")


def fill(target: str, record: SinkRecord) -> str:
    """Substitute a record's values for `${topic}`, `${key}` and `${FIELD}` in a URL.

    Values are escaped, so they can't redirect the request to another path. Raises DataError if a value is
    unusable or the URL gets too long.
    """

    def replace(found: re.Match[str]) -> str:
        value = _variable(found[1], record)
        data = b"" if value is None else as_bytes(value)
        if data in (b"", b".", b".."):
            raise DataError(f"The record has no usable value for {found[0]} in the address.")
        return quote(data, safe="")

    filled = _VARIABLE.sub(replace, target)
    if len(filled) > _TARGET_LENGTH_MAX:
        raise DataError(f"The address would be longer than {_TARGET_LENGTH_MAX} characters.")
    return filled


def _variable(name: str, record: SinkRecord) -> object:
    if name == "topic":
        return record.topic
    if name != "key":
        return field_of(plain_value(record.value_schema, record.value), name)

    key = plain_value(record.key_schema, record.key)
    if isinstance(key, dict | list):
        raise DataError(
            "http.api.url contains ${key}, but the key has fields. Choose one with ExtractField$Key."
        )
    return key
