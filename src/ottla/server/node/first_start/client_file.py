"""Keeps the client file from `ottla start --secure` up to date, preserving the user's edits."""

import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from ottla.config.properties_file import escape, parse_properties
from ottla.server.node.security.certificate_files import AUTHORITY, write_private
from ottla.server.runtime.disk.replacements import sync_dir

_NOTE: Final = "# ottla start updates {key} unless you change it from "
"""Prefix of the comment that records an address, so that the next startup can detect an edit."""
_TRUST_STORE: Final = "schema.registry.ssl.truststore."


def update_client_file(path: str, *, bootstrap: str, registry_url: str) -> None:
    """Write the node's current addresses, and add any missing settings. Raises OSError.

    Args:
        registry_url: The URL of the node's schema registry, or `none`.
    """
    file = Path(path).resolve()
    before = file.read_bytes().decode("utf-8-sig", "surrogateescape")  # comments may contain any bytes

    text = _with_address(before, "bootstrap.servers", bootstrap)
    text = _with_address(text, "schema.registry.url", registry_url)

    # If the user has chosen another registry, don't send the password to that registry or require it to use
    # our CA.
    properties = _parse(text)
    if properties.get("schema.registry.url", "").strip() == registry_url:
        text = _with_defaults(text, {"basic.auth.credentials.source": "SASL_INHERIT"})
        if not any(key.startswith(_TRUST_STORE) for key in properties):
            authority = escape(f"{os.path.dirname(os.path.abspath(path))}/{AUTHORITY}")
            text = _with_defaults(text, {f"{_TRUST_STORE}type": "PEM", f"{_TRUST_STORE}location": authority})

    if text != before:  # the file is the only copy of the password, so replace it atomically
        write_private(f"{file}.tmp", text.encode(errors="surrogateescape"))
        os.replace(f"{file}.tmp", file)
        sync_dir(str(file.parent))


def _with_address(text: str, key: str, address: str) -> str:
    """Add an address, or replace the one that the previous startup wrote."""
    note = _NOTE.format(key=key)
    recorded = re.search(rf"(?m)^{re.escape(note)}(\S+)", text)
    if recorded is None:
        return text if key in _parse(text) else _append(text, f"{note}{address}\n{key}={address}")

    line = rf"(?m)^([ \t]*{re.escape(key)}[ \t=:]+){re.escape(recorded[1])}(?=[ \t]*\r?$)"
    text = text[: recorded.start(1)] + address + text[recorded.end(1) :]
    return _with_defaults(re.sub(line, lambda found: found[1] + address, text), {key: address})


def _with_defaults(text: str, defaults: Mapping[str, str]) -> str:
    """Add the settings that are neither set nor commented out."""
    for key, value in defaults.items():
        is_commented_out = re.search(rf"(?m)^[ \t]*[#!][ \t]*{re.escape(key)}[ \t]*[=:]", text)
        if key not in _parse(text) and not is_commented_out:
            text = _append(text, f"{key}={value}")
    return text


def _append(text: str, lines: str) -> str:
    """Append lines safely, even if the text lacks a final newline or ends with a backslash."""
    text = text if text.endswith("\n") else f"{text}\n"
    separator = "\n" if text.rstrip("\r\n").endswith("\\") else ""
    return f"{text}{separator}{lines}\n"


def _parse(text: str) -> dict[str, str]:
    return parse_properties(text.encode(errors="surrogateescape"))
