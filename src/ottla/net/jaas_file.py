"""Reads the JAAS file that is set in KAFKA_OPTS with `-Djava.security.auth.login.config=FILE`."""

from collections.abc import Mapping
from typing import Final

from ottla.config.config_exception import ConfigException
from ottla.config.system_properties import system_property
from ottla.config.text_files import read_text_file
from ottla.net.sasl.jaas import LoginModule, parse_jaas_file

_MECHANISMS: Final = {
    "PlainLoginModule": ("plain",),
    "ScramLoginModule": ("scram-sha-256", "scram-sha-512"),
    "OAuthBearerLoginModule": ("oauthbearer",),
    "Krb5LoginModule": ("gssapi",),
}
"""The mechanisms that each login module provides, keyed by its unqualified Java class name."""


def with_jaas_file(properties: Mapping[str, str], environment: Mapping[str, str]) -> dict[str, str]:
    """Return `properties` with the JAAS file's login modules added. Raises ConfigException.

    The `KafkaServer` section applies to all listeners, and `NAME.KafkaServer` to a single one. A
    `sasl.jaas.config` in `properties` takes precedence.
    """
    added = dict[str, str]()
    for section, modules in _sections(environment).items():
        listener, _, kind = section.rpartition(".")
        if kind != "KafkaServer":
            continue
        prefix = f"listener.name.{listener.lower()}." if listener else ""
        for module in modules:
            for mechanism in _MECHANISMS.get(module.name.rpartition(".")[2], ()):
                added[f"{prefix}{mechanism}.sasl.jaas.config"] = module.text
    return {**added, **properties}


def client_login_module(environment: Mapping[str, str]) -> str | None:
    """Return the client login module from the `KafkaClient` section. Raises ConfigException."""
    modules = login_modules("KafkaClient", environment)
    return modules[0].text if modules else None


def login_modules(section: str, environment: Mapping[str, str]) -> list[LoginModule]:
    """Return the login modules in one section. Raises ConfigException."""
    return _sections(environment).get(section, [])


def _sections(environment: Mapping[str, str]) -> dict[str, list[LoginModule]]:
    """Return the JAAS file's login modules, keyed by section."""
    path = system_property("java.security.auth.login.config", environment)
    if not path:
        return {}
    try:
        return parse_jaas_file(read_text_file(path))
    except OSError as error:
        raise ConfigException(f"Can't read the JAAS file {path} in KAFKA_OPTS: {error}") from None
