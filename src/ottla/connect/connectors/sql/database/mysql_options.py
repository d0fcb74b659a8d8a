"""Translates MySQL and MariaDB JDBC URL options for PyMySQL. All option names here are lowercase."""

import ssl
from collections.abc import Mapping
from typing import Any, Final

from ottla.config.key_rules import KeyRules, applied, ignored, refused
from ottla.net.tls.contexts import client_context
from ottla.net.tls.settings import TlsSettings

MYSQL_RULES: Final[KeyRules] = {
    **applied(["sslmode", "sslrootcert", "usessl", "requiressl"]),
    **applied(["verifyservercertificate", "trustservercertificate"]),
    **ignored(["allowpublickeyretrieval", "allowmultiqueries", "useunicode", "characterencoding"]),
    **ignored(["usecursorfetch", "usecompression", "rewritebatchedstatements", "null*meanscurrent"]),
    **ignored(["uselegacydatetimecode", "usejdbccomplianttimezoneshift", "createdatabaseifnotexist"]),
    **ignored(["zerodatetimebehavior=converttonull", "zerodatetimebehavior=convert_to_null"]),
    **refused("Use db.timezone", "servertimezone", "connectiontimezone"),
    **ignored(["servertimezone=utc", "servertimezone=gmt", "connectiontimezone=utc"]),
}
_MODES: Final = {
    **dict.fromkeys(("disable", "disabled"), "disable"),
    **dict.fromkeys(("prefer", "preferred"), "prefer"),
    **dict.fromkeys(("require", "required", "trust"), "require"),
    **dict.fromkeys(("verify-ca", "verify_ca"), "verify-ca"),
    **dict.fromkeys(("verify-full", "verify_identity"), "verify-full"),
}


def mysql_tls_options(given: Mapping[str, str], *, is_mariadb: bool) -> dict[str, str]:
    """Translate the TLS options into libpq-style `sslmode` and `sslrootcert`. May raise ValueError."""
    enabled = {name for name, value in given.items() if value.lower() not in ("false", "no", "0")}
    roots = {"sslrootcert": given["sslrootcert"]} if "sslrootcert" in given else {}
    if "sslmode" in given:
        mode = given["sslmode"].lower()
    elif roots or (is_mariadb and "usessl" in enabled and "trustservercertificate" not in enabled):
        mode = "verify-full"
    elif "usessl" in given.keys() - enabled and "requiressl" not in enabled:
        mode = "disable"
    elif "verifyservercertificate" in enabled:
        mode = "verify-ca"
    else:
        mode = "require" if enabled & {"usessl", "requiressl"} else "prefer"

    if mode not in _MODES:
        raise ValueError("sslMode must be DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY")
    return {"sslmode": _MODES[mode], **roots}


def pymysql_arguments(options: Mapping[str, str]) -> dict[str, Any]:
    """Return PyMySQL's connection arguments, raising TlsError if the TLS options can't be used."""
    arguments: dict[str, Any] = {**options, "port": int(options["port"])}
    mode = arguments.pop("sslmode")
    roots = arguments.pop("sslrootcert", None)
    if mode in ("disable", "prefer"):
        return arguments | {"ssl_disabled": mode == "disable"}

    context = client_context(TlsSettings(truststore_location=None if roots == "system" else roots))
    context.check_hostname = mode == "verify-full"
    if mode == "require" and roots is None:
        context.verify_mode = ssl.CERT_NONE
    return arguments | {"ssl": context}
