"""Finds the worker's credential files, so that connectors can be denied access to them."""

import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from glob import escape, glob
from itertools import chain
from pathlib import Path
from typing import Final
from urllib.parse import unquote, urlsplit

from ottla.config.config_exception import ConfigException
from ottla.config.system_properties import system_property
from ottla.net.jaas_file import login_modules
from ottla.net.sasl.jaas import LoginModule, parse_jaas

_SASL_FILES: Final = (".file", ".keytab", ".cache")
"""Suffixes of the `sasl.*` settings whose value is a file path."""
_MODULE_FILES: Final = ("keyTab", "ticketCache", "file")
"""Suffixes of the login module options whose value is a file path."""


def credential_files(properties: Mapping[str, str]) -> list[Path]:
    """Return the key stores and credential files referenced by these settings and the JAAS file."""
    names = [system_property("java.security.auth.login.config", os.environ) or ""]
    with suppress(ConfigException):  # the client that needs the file reports the error
        for section in ("KafkaClient", "KafkaConnect"):
            names += _files_of_modules(login_modules(section, os.environ))

    for key, text in properties.items():
        with suppress(ConfigException, ValueError):  # the client that needs the setting reports the error
            names += _files_of_setting(key, text.strip())

    names = [name.removeprefix("FILE:") for name in names if name]
    # A key store may be a directory, and its entries may be symlinks that point elsewhere.
    inside = (glob(f"{escape(name)}/*") for name in names)  # noqa: PTH207  # Path.glob can raise OSError
    return list(map(Path, chain(names, *inside)))


def _files_of_setting(key: str, text: str) -> Iterator[str]:
    if key.endswith("ssl.keystore.location") or ("sasl." in key and key.endswith(_SASL_FILES)):
        yield text
    elif key.endswith("sasl.jaas.config"):
        yield from _files_of_modules([parse_jaas(text)])
    elif "sasl." in key and key.endswith(".url") and (url := urlsplit(text)).scheme == "file":
        yield unquote(url.path)


def _files_of_modules(modules: Iterable[LoginModule]) -> list[str]:
    options = (option for module in modules for option in module.options.items())
    return [value for name, value in options if name.endswith(_MODULE_FILES)]
