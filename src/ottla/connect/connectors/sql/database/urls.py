"""Parses JDBC and SQLAlchemy URLs, accepting only the drivers and options that we support."""

import re
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import parse_qsl, unquote

from ottla.config.key_rules import Accepted, KeyRules, applied, ignored, refused, rule_for
from ottla.config.settings import HIDDEN
from ottla.connect.api.java_worker import USE_JAVA
from ottla.connect.connectors.sql.database.mysql_options import MYSQL_RULES, mysql_tls_options

_DRIVERS: Final = {
    "postgresql": "postgresql+psycopg",
    "postgres": "postgresql+psycopg",
    "mysql": "mysql+pymysql",
    "mariadb": "mysql+pymysql",
}
_SERVER: Final = re.compile(
    r"(?P<scheme>[a-z+0-9]+)://(?:(?P<user>[^:/@?]*)(?::(?P<password>[^/@]*))?@)?(?P<hosts>[^/?@]+)"
    r"(?:/(?P<database>[^?@]*))?(?:\?(?P<query>.*))?"
)
_HOST: Final = re.compile(r"(?:\[([0-9a-fA-F:.]+)\]|(\w[\w.-]*))(?::(\d{1,5}))?")
_FILE_OPTIONS: Final = ("sslrootcert", "sslcert", "sslkey")
_FREE_TEXT_OPTIONS: Final = ("password", "sslpassword", "options")
_LIBPQ_OPTIONS: Final = {
    "applicationname": "application_name",
    "connecttimeout": "connect_timeout",
    "targetservertype": "target_session_attrs",
    **{option: option for option in ("application_name", "connect_timeout", "target_session_attrs")},
    **{option: option for option in ("options", "sslmode", "sslpassword", *_FILE_OPTIONS)},
}
_SERVER_TYPES: Final = {"master": "primary", "secondary": "standby", "preferSecondary": "prefer-standby"}
_RULES: Final[KeyRules] = {
    "*": "It could change data or security. See the options in docs/connectors/jdbc.md",
    **refused("For TLS, use sslmode=verify-full and sslrootcert=FILE", "*ssl*", "*tls*", "*store*", "*cert*"),
    **applied(["user", "password"]),
    **ignored(["*timeout", "*cache*", "*prep*", "*fetchsize", "*reconnect*", "tcp*", "logger*", "loglevel"]),
}
"""The option rules for all drivers. Unknown options are rejected, because many options change the data's
values."""
_POSTGRES_RULES: Final[KeyRules] = {
    **applied([*_LIBPQ_OPTIONS, "ssl", "currentschema", "sockettimeout"]),
    **ignored(["stringtype", "rewritebatchedinserts", "binarytransfer", "assumeminserverversion"]),
    **ignored(["usessl=false", "useunicode", "characterencoding", "charset"]),
}


class Address(NamedTuple):
    """The details needed to connect to a database. They include a password, so never log them."""

    driver: str
    """SQLAlchemy's name for the dialect and driver."""
    database: str
    options: dict[str, str]
    """The driver's connection arguments, including host, port, user and password."""
    unused_options: list[str]
    """The options in the URL that are harmless, but have no effect."""

    @property
    def dialect(self) -> str:
        return self.driver.partition("+")[0]

    @property
    def files(self) -> list[Path]:
        """The files that a connection would open."""
        if self.dialect == "sqlite":
            return [Path(self.database)]
        names = [self.options.get(option) for option in _FILE_OPTIONS]
        return [Path(name) for name in names if name and name != "system"]


def parse_url(url: str) -> Address:
    """Parse a database URL. If it is invalid, raise ValueError without quoting any of its values."""
    if match := re.fullmatch(r"(?:jdbc:sqlite:|sqlite:///)(.*)", url):
        if not match[1] or match[1].startswith((":", "file:")) or "?" in match[1]:
            raise ValueError("Specify a file path without options, as in jdbc:sqlite:/data/lab.db")
        return Address("sqlite", match[1], {}, [])

    match = _SERVER.fullmatch(url.removeprefix("jdbc:"))
    driver = match and _DRIVERS.get(match["scheme"].removesuffix("+psycopg").removesuffix("+pymysql"))
    if not match or not driver:
        raise ValueError(
            "Use jdbc:postgresql://HOST:PORT/DATABASE, jdbc:mysql://HOST:PORT/DATABASE or jdbc:sqlite:FILE. "
            f"Other databases need a JDBC driver. {USE_JAVA}"
        )

    is_postgres = driver.startswith("postgresql")
    options = _hosts(match["hosts"], default_port="5432" if is_postgres else "3306")
    if not is_postgres and "," in options["host"]:
        raise ValueError("Specify only one host")
    options |= {key: unquote(match[key]) for key in ("user", "password") if match[key]}

    given, unused = _parse_query(match["query"] or "", _POSTGRES_RULES if is_postgres else MYSQL_RULES)
    _check_separators(match["database"] or "", match["query"] or "")
    options |= {name: given.pop(name) for name in ("user", "password") if name in given}
    if is_postgres:
        for name, value in given.items():
            options = _with_postgres_option(options, name, value)
    else:
        options |= mysql_tls_options(given, is_mariadb=match["scheme"].startswith("mariadb"))
    return Address(driver, unquote(match["database"] or ""), options, unused)


def _parse_query(query: str, rules: KeyRules) -> tuple[dict[str, str], list[str]]:
    """Return the options to apply, keyed by lowercase name, and the ignored options. May raise ValueError."""
    applied_options = {}
    unused = []
    for name, value in parse_qsl(re.sub(r"(?<![^&])ssl(?![^&])", "ssl=true", query)):  # `?ssl` turns TLS on
        shown = name if re.fullmatch(r"[A-Za-z1_.]{1,40}", name) else HIDDEN  # may be part of a password
        match rule_for(name.lower(), value, _RULES | rules):
            case Accepted.APPLIED:
                applied_options[name.lower()] = value
            case Accepted.IGNORED:
                unused.append(f"{shown} in connection.url")
            case reason:
                raise ValueError(f"The URL option {shown} is not supported. {reason}")
    return applied_options, unused


def _check_separators(database: str, query: str) -> None:
    """Reject a form such as `lab;password=…`, in which the password would be displayed as part of a name."""
    options = (option.partition("=") for option in query.split("&"))
    names = [database, *(value for name, _, value in options if name.lower() not in _FREE_TEXT_OPTIONS)]
    if any("=" in name for name in names):
        raise ValueError("Start the options with ?, and separate them with &. In a name, write = as %3D")


def _hosts(text: str, default_port: str) -> dict[str, str]:
    hosts = [_HOST.fullmatch(host) for host in text.split(",")]
    if not all(hosts):
        raise ValueError("Its host must be a name or an address, with an optional port")
    return {
        "host": ",".join(host[1] or host[2] for host in hosts if host),
        "port": ",".join(host[3] or default_port for host in hosts if host),
    }


def _with_postgres_option(options: dict[str, str], name: str, value: str) -> dict[str, str]:
    if name == "ssl":
        return {"sslmode": "verify-full"} | options if value.lower() == "true" else options
    if name == "currentschema":
        if not re.fullmatch(r"[\w,$]+", value):
            raise ValueError("The names in currentSchema may contain only letters, digits and underscores")
        return options | {"options": f"{options.get('options', '')} -c search_path={value}"}
    if name == "options":
        return options | {"options": f"{options.get('options', '')} {value}"}
    if name == "sockettimeout":
        if not re.fullmatch(r"[0-9]{1,9}", value):
            raise ValueError("socketTimeout must be a number of seconds")
        return options | {"socket_timeout": value}
    value = _SERVER_TYPES.get(value, value) if name == "targetservertype" else value
    return options | {_LIBPQ_OPTIONS[name]: value}
