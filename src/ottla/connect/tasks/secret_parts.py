"""Finds the secrets embedded in a setting's value, by parsing it according to its declared syntax."""

import re
from collections.abc import Callable, Mapping
from typing import Final
from urllib.parse import parse_qsl, unquote, urlsplit

from ottla.config.config_exception import ConfigException
from ottla.config.settings import Syntax
from ottla.connect.connectors.sql.database.urls import parse_url
from ottla.net.sasl.jaas import parse_jaas


def secret_parts(syntax: Syntax, text: str) -> list[str]:
    """Return the secrets in a value. A value that can't be parsed counts as a secret in its entirety."""
    try:
        return _PARSERS[syntax](text.strip())
    except (ValueError, ConfigException):
        return [text]


def _in_urls(text: str) -> list[str]:
    """Return the passwords and query values in URLs. A username without a password may be a token."""
    secrets = []
    for entry in map(str.strip, text.split(",")):
        url = urlsplit(entry if "://" in entry else f"//{entry}")
        is_host = re.fullmatch(r"[\w.:-]+", url.hostname or "") and url.port != 0
        # An unescaped password can end the authority early, as in `https://ana:12/34@lab`.
        if not is_host or entry.count("@") != url.netloc.count("@"):
            raise ValueError

        login = url.password or url.username or ""
        values = [value or name for name, value in parse_qsl(url.query, keep_blank_values=True)]
        secrets += [login, unquote(login), url.fragment]
        secrets += [
            value for value in values if not re.fullmatch(r"\$\{[^{}:]+\}", value)
        ]  # skip placeholders for record fields
    return list(filter(None, secrets))


def _in_database_url(text: str) -> list[str]:
    options = parse_url(text).options
    return [options[name] for name in ("password", "sslpassword") if name in options]


def _in_jaas(text: str) -> list[str]:
    options = parse_jaas(text).options
    return [options[name] for name in ("password", "clientSecret") if name in options]


def _in_headers(text: str) -> list[str]:
    """Return the last word of each header, such as the token in `Authorization: Bearer TOKEN`."""
    return [header.partition(":")[2].strip().rpartition(" ")[2] for header in text.split("|")]


_PARSERS: Final[Mapping[Syntax, Callable[[str], list[str]]]] = {
    "URL": _in_urls,
    "JDBC": _in_database_url,
    "JAAS": _in_jaas,
    "HEADERS": _in_headers,
}
