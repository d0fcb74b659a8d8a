"""Reads worker and connector configuration files."""

import json
from codecs import BOM_UTF8
from pathlib import Path

from ottla.config.config_exception import ConfigException
from ottla.config.properties_file import parse_properties
from ottla.config.text_files import decode_text
from ottla.connect.core.config_state import TargetState
from ottla.schemas.json_text import describe_depth


def read_properties(path: str) -> dict[str, str]:
    """Read the settings from a properties file, raising ConfigException if it is unreadable or invalid."""
    return parse_properties(_read(path), path)


def read_connector(path: str) -> tuple[dict[str, str], TargetState | None]:
    """Read a connector's configuration and initial state from a file.

    As in Kafka, the file may be in properties format or JSON. The JSON may be either just the settings, or
    the body of a `POST /connectors` request. Raises ConfigException if the file is unreadable or invalid.
    """
    content = _read(path)
    if not path.lower().endswith(".json") and not content.removeprefix(BOM_UTF8).lstrip().startswith(b"{"):
        properties = parse_properties(content, path)
        target = None
    else:
        text = decode_text(content, path)
        try:
            properties, target = _from_json(json.loads(text))
        except json.JSONDecodeError as error:
            raise ConfigException(f"{path} is not valid JSON: {error}") from None
        except RecursionError:
            raise ConfigException(f"{path} {describe_depth(text)}.") from None
        except ValueError as error:
            raise ConfigException(f"{path}: {error}") from None

    if not properties.get("name", "").strip():
        raise ConfigException(f'{path}: Missing required configuration "name" which has no default value.')
    return properties | {"name": properties["name"].strip()}, target


def _from_json(content: object) -> tuple[dict[str, str], TargetState | None]:
    match content:
        case {"config": dict(keys), **more}:
            named = {"name": more["name"]} if "name" in more else {}
            return _texts(keys | named), _target(more.get("initial_state"))
        case dict(keys):
            return _texts(keys), None
    raise ValueError("The file must contain a JSON object.")


def _target(state: object) -> TargetState | None:
    targets = {"RUNNING": TargetState.STARTED, "PAUSED": TargetState.PAUSED, "STOPPED": TargetState.STOPPED}
    if state is not None and str(state).upper() not in targets:
        raise ValueError(f"initial_state must be one of {', '.join(targets)}.")
    return targets.get(str(state).upper())


def _texts(keys: dict[str, object]) -> dict[str, str]:
    for key, value in keys.items():
        if isinstance(value, dict | list):
            raise ValueError(f"The value of {key} must be a string. Separate the items of a list by commas.")

    given = {key: value for key, value in keys.items() if value is not None}
    return {key: value if isinstance(value, str) else json.dumps(value) for key, value in given.items()}


def _read(path: str) -> bytes:
    try:
        return Path(path).read_bytes()
    except OSError as error:
        raise ConfigException(f"{path} can't be read: {error.strerror}.") from None
