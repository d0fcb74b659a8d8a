"""Converts the Java client's security properties to arguments for Ottla's clients."""

import os
from collections.abc import Mapping
from typing import Any, get_args

from ottla.client.core.settings import SaslMechanism, SecurityProtocol
from ottla.config.config_exception import ConfigException
from ottla.net.jaas_file import client_login_module
from ottla.net.sasl.jaas import parse_jaas


def security_arguments(given: Mapping[str, str]) -> dict[str, Any]:
    """Return the encryption and authentication arguments. Raises ConfigException."""
    protocol = given.get("security.protocol", "PLAINTEXT").upper()
    if protocol not in get_args(SecurityProtocol):
        raise ConfigException(
            f"Invalid value {given['security.protocol']} for configuration security.protocol: "
            f"String must be one of (case insensitive): {', '.join(sorted(get_args(SecurityProtocol)))}"
        )

    arguments: dict[str, Any] = {"security_protocol": protocol}
    if protocol.endswith("SSL"):
        arguments |= _tls_arguments(given)
    if protocol.startswith("SASL"):
        arguments |= sasl_arguments(given)
    return arguments


def sasl_arguments(given: Mapping[str, str]) -> dict[str, Any]:
    """Return the authentication arguments that `sasl.jaas.config` or `sasl.username` specifies.

    Raises ConfigException.
    """
    try:
        return _mechanism_arguments(given)
    except ConfigException as error:
        if "sasl.mechanism" in given:
            raise
        raise ConfigException(
            f"{error}. sasl.mechanism is not set, so GSSAPI (Kerberos) is used. Set it, for example to "
            "SCRAM-SHA-512."
        ) from None


def _tls_arguments(given: Mapping[str, str]) -> dict[str, str]:
    from ottla.net.tls.contexts import client_context
    from ottla.net.tls.settings import CLIENT_KEYS, TlsError, TlsSettings

    settings: dict[str, Any] = {field: given[name] for name, field in CLIENT_KEYS.items() if name in given}
    try:
        client_context(TlsSettings(**settings))
    except TlsError as error:
        raise ConfigException(str(error)) from None
    return {f"ssl_{field}": value for field, value in settings.items()}


def _mechanism_arguments(given: Mapping[str, str]) -> dict[str, Any]:
    mechanism = given.get("sasl.mechanism", "GSSAPI")
    jaas = given.get("sasl.jaas.config") or client_login_module(os.environ)
    if mechanism not in get_args(SaslMechanism):
        supported = ", ".join(get_args(SaslMechanism))
        raise ConfigException(f"sasl.mechanism {mechanism} is not supported. Choose one of: {supported}")

    login = {name: given[f"sasl.{name}"] for name in ("username", "password") if f"sasl.{name}" in given}
    options = login if jaas is None else parse_jaas(jaas).options

    if mechanism == "OAUTHBEARER":
        from ottla.net.access_token_source import configured_token_source

        return {"sasl_mechanism": mechanism, "sasl_oauth_token": configured_token_source(given.get, options)}

    if mechanism == "GSSAPI":
        from ottla.net.kerberos import KerberosKeys, service_name

        keys = KerberosKeys.read(options)
        return {
            "sasl_mechanism": mechanism,
            "sasl_kerberos_service_name": service_name(options, given.get),
            "sasl_kerberos_principal": keys.principal,
            "sasl_kerberos_keytab": keys.keytab,
            "sasl_kerberos_ticket_cache": keys.ticket_cache,
        }

    missing = [name for name in ("username", "password") if name not in options]
    if missing:
        raise ConfigException(f"sasl.jaas.config is missing {missing[0]}")
    return {
        "sasl_mechanism": mechanism,
        "sasl_username": options["username"],
        "sasl_password": options["password"],
        "sasl_tokenauth": options.get("tokenauth", "").lower() == "true",
    }
