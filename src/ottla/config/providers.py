"""Resolves variables such as `${file:/etc/secrets.properties:password}` (KIP-297, KIP-421)."""

import logging
import os
import re
from collections.abc import Callable, Collection, Mapping
from functools import partial
from pathlib import Path
from typing import Final

from ottla.config.config_exception import ConfigException, invalid
from ottla.config.properties_file import parse_properties
from ottla.config.text_files import decode_text

PROVIDERS: Final = "config.providers"
_PACKAGE: Final = "org.apache.kafka.common.config.provider"
_VARIABLE: Final = re.compile(r"\$\{(?P<provider>[^}]*?):(?:(?P<path>[^}]*?):)?(?P<key>[^}]*?)\}")
Source = Path | str
"""What a variable reads from: either a file or the name of an environment variable."""
_Provider = Callable[[str, str], str | None]
"""A function that returns the value for a path and key, or None."""
_log = logging.getLogger("org.apache.kafka.common.config.AbstractConfig")


def resolve_variables(
    properties: Mapping[str, str],
    *,
    providers: Mapping[str, str] | None = None,
    allows: Callable[[Path], bool] | None = None,
    withheld: Collection[Source] = (),
) -> dict[str, str]:
    """Return `properties` with their variables resolved by config providers. Raises ConfigException.

    As in Kafka, a variable that has no value is left unchanged.

    Args:
        providers: The properties that define the providers. Defaults to `properties`.
        allows: Pass this if `properties` are untrusted. A provider that sets no limits of its own can then
            read only the paths that this function allows, and can't read environment variables.
        withheld: Sources that no provider may read, regardless of its limits. A directory covers all the
            files in it.
    """
    defining = properties if providers is None else providers
    names = (name.strip() for name in defining.get(PROVIDERS, "").split(","))
    by_name = {
        name: _provider(f"{PROVIDERS}.{name}", defining, allows)
        for name in names
        if f"{PROVIDERS}.{name}.class" in defining
    }

    def value(variable: re.Match[str]) -> str:
        provider = by_name.get(variable["provider"])
        if provider is None:
            return variable[0]

        is_withheld = is_among(_source(variable, defining), withheld)
        resolved = None if is_withheld else provider(variable["path"] or "", variable["key"])
        if resolved is None:
            _log.warning(
                "%s was not substituted: it has no value, or its provider is not allowed to read it",
                variable[0],
            )
        return variable[0] if resolved is None else resolved

    return {key: _VARIABLE.sub(value, text) if by_name else text for key, text in properties.items()}


def sources_of(properties: Mapping[str, str]) -> set[Source]:
    """Return the files and environment variables that the variables in `properties` read."""
    return {
        _source(variable, properties)
        for text in properties.values()
        for variable in _VARIABLE.finditer(text)
        if f"{PROVIDERS}.{variable['provider']}.class" in properties
    }


def is_among(source: Source, sources: Collection[Source]) -> bool:
    """Return whether `source` is one of `sources` or inside one of them, following symbolic links."""
    if isinstance(source, str):
        return source in sources
    paths = (path.resolve() for path in sources if isinstance(path, Path))
    try:
        return any(source.resolve().is_relative_to(path) for path in paths)
    except (ValueError, RuntimeError):  # a null character or a symlink loop
        return True


def _source(variable: re.Match[str], defining: Mapping[str, str]) -> Source:
    if not variable["path"]:
        return variable["key"]
    class_name = defining[f"{PROVIDERS}.{variable['provider']}.class"].strip()
    is_directory = class_name == f"{_PACKAGE}.DirectoryConfigProvider"
    return Path(variable["path"], variable["key"]) if is_directory else Path(variable["path"])


def _provider(prefix: str, properties: Mapping[str, str], allows: Callable[[Path], bool] | None) -> _Provider:
    class_name = properties[f"{prefix}.class"].strip()
    if class_name == f"{_PACKAGE}.EnvVarConfigProvider":
        from ottla.java.regex import compile_java

        key = f"{prefix}.param.allowlist.pattern"
        try:
            return partial(
                _from_environment, compile_java(properties.get(key, ".*" if allows is None else ""))
            )
        except ValueError as error:
            raise invalid(key, properties[key], str(error)) from None

    readers = {
        f"{_PACKAGE}.FileConfigProvider": _from_file,
        f"{_PACKAGE}.DirectoryConfigProvider": _from_directory,
    }
    if class_name not in readers:
        reason = f"Java classes can't be loaded. Use one of {', '.join(readers)} and EnvVarConfigProvider"
        raise invalid(f"{prefix}.class", class_name, reason)

    allowed = _allowed_paths(properties.get(f"{prefix}.param.allowed.paths", ""))

    def read(path: str, key: str) -> str | None:
        # Resolve symbolic links, since they could point outside the allowed paths.
        file = Path(path, key) if readers[class_name] is _from_directory else Path(path)
        if allowed:
            is_allowed = any(map(file.resolve().is_relative_to, allowed))
        else:
            is_allowed = allows is None or allows(file)
        return readers[class_name](Path(path), key) if path and is_allowed else None

    return read


def _allowed_paths(text: str) -> list[Path]:
    paths = [Path(path.strip()) for path in text.split(",")] if text else []
    for path in paths:
        if not path.is_absolute():
            raise ConfigException(f"Path {path} is not absolute")
        if not path.exists():
            raise ConfigException(f"Path {path} does not exist")
    return [path.resolve() for path in paths]


def _from_file(path: Path, key: str) -> str | None:
    try:
        return parse_properties(path.read_bytes(), path).get(key)
    except OSError as error:
        raise ConfigException(f"Could not read properties from file {path}: {error.strerror}") from None


def _from_directory(directory: Path, key: str) -> str | None:
    path = directory / key
    try:
        return decode_text(path.read_bytes(), path) if path.name == key and path.is_file() else None
    except OSError as error:
        raise ConfigException(f"Could not read file {path} for property {key}: {error.strerror}") from None


def _from_environment(allowed: re.Pattern[str], path: str, key: str) -> str | None:
    if path:
        raise ConfigException(f"Path is not supported for EnvVarConfigProvider, invalid value '{path}'")
    return os.environ.get(key) if allowed.fullmatch(key) else None
