"""Reads properties from server.properties and `KAFKA_*` variables, as Kafka's Docker image does."""

import os
from collections.abc import Mapping
from typing import Final

from ottla.config.config_exception import ConfigException
from ottla.config.properties_file import parse_properties
from ottla.server.config.misspelt import unknown_names

_NOT_PROPERTIES: Final = frozenset(
    {
        "KAFKA_VERSION",
        "KAFKA_HEAP_OPTS",
        "KAFKA_LOG4J_OPTS",
        "KAFKA_OPTS",
        "KAFKA_JMX_OPTS",
        "KAFKA_JVM_PERFORMANCE_OPTS",
        "KAFKA_GC_LOG_OPTS",
        "KAFKA_LOG4J_ROOT_LOGLEVEL",
        "KAFKA_LOG4J_LOGGERS",
        "KAFKA_TOOLS_LOG4J_LOGLEVEL",
        "KAFKA_JMX_HOSTNAME",
    }
)


def read_properties_file(path: str) -> dict[str, str]:
    """Read a properties file. Raises ConfigException."""
    try:
        with open(path, "rb") as file:
            content = file.read()
    except OSError as error:
        raise ConfigException(f"Can't read the properties file {path}: {error.strerror}") from error
    return parse_properties(content, path)


def environment_properties(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the properties that the `KAFKA_*` environment variables define. Raises ConfigException."""
    properties = dict[str, str]()
    for name in variable_names(environment).values():
        properties |= parse_properties(environment_lines({name: environment[name]}), name)
    return properties


def environment_lines(environment: Mapping[str, str]) -> bytes:
    """Convert the `KAFKA_*` variables into the contents of a properties file.

    In a variable's name, `_` stands for a dot, `__` for an underscore and `___` for a hyphen.
    """
    variables = variable_names(environment)
    return os.fsencode("".join(f"{key}={environment[name]}\n" for key, name in variables.items()))


def misspelt_variables(environment: Mapping[str, str]) -> dict[str, str]:
    """Map each misspelt variable to the name that was probably intended."""
    variables = variable_names(environment)
    return {
        variables[key]: variable_name(meant)
        for key, meant in unknown_names(variables).items()
        if meant is not None
    }


def variable_names(environment: Mapping[str, str]) -> dict[str, str]:
    """Map each property to the name of the environment variable that sets it."""
    return {
        _property_name(name): name
        for name in environment
        if name.startswith("KAFKA_") and name not in _NOT_PROPERTIES
    }


def variable_name(key: str) -> str:
    """Return the name of the environment variable that sets the property `key`."""
    return "KAFKA_" + key.replace("_", "__").replace("-", "___").replace(".", "_").upper()


def _property_name(variable: str) -> str:
    name = variable.removeprefix("KAFKA_").lower()
    return name.replace("_", ".").replace("...", "-").replace("..", "_")
