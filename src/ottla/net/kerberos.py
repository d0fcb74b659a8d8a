"""Kerberos authentication for clients and nodes, using the system's GSSAPI library (RFC 4752)."""

import os
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from ottla.config.config_exception import ConfigException
from ottla.config.system_properties import system_property
from ottla.extras import install_advice
from ottla.net.connection_security import authentication_failed
from ottla.protocol.security_protocol import GSSAPI_NO_PROTECTION

try:
    import gssapi
except (ImportError, OSError) as _error:  # OSError: the system's library is missing
    raise ConfigException(
        f"GSSAPI requires the gssapi Python package: {_error}. {install_advice('kerberos')}"
    ) from _error


class KerberosKeys(NamedTuple):
    """Where to find a client's or node's keys or tickets. None selects the system default."""

    principal: str | None
    keytab: str | None
    ticket_cache: str | None

    @classmethod
    def read(cls, options: Mapping[str, str]) -> "KerberosKeys":
        """Create an instance from the options for Java's Krb5LoginModule."""
        return cls(options.get("principal"), options.get("keyTab"), options.get("ticketCache"))


class GssapiClient:
    """The client side of GSSAPI authentication."""

    name = "GSSAPI"

    def __init__(self, service: str, host: str, keys: KerberosKeys) -> None:
        """Obtain a ticket for the service on a node's host, which may take several seconds.

        Without a keytab, the ticket from `kinit` is used. Raises AuthenticationFailed.
        """
        _use_java_krb5_conf()
        target = gssapi.Name(f"{service}@{host}", gssapi.NameType.hostbased_service)
        try:
            self._context = gssapi.SecurityContext(
                name=target, creds=_credentials(keys, "initiate"), usage="initiate"
            )
            self._first = self._context.step() or b""
        except gssapi.exceptions.GSSError as error:
            raise authentication_failed(
                f"Can't get a Kerberos ticket for {service}/{host}: {error}"
            ) from error
        self._has_agreed = False

    def first(self) -> bytes:
        return self._first

    def respond(self, challenge: bytes) -> bytes | None:
        """Return the response to the node's challenge. Raises ValueError."""
        if self._has_agreed:
            return None

        try:
            if not self._context.complete:
                return self._context.step(challenge) or b""
            if not self._context.unwrap(challenge).message[0] & GSSAPI_NO_PROTECTION[0]:
                raise ValueError("the node requires Kerberos message protection")
            self._has_agreed = True
            return bytes(self._context.wrap(GSSAPI_NO_PROTECTION, encrypt=False).message)
        except gssapi.exceptions.GSSError as error:
            raise ValueError(str(error)) from error


class KerberosService:
    """A node's Kerberos identity, which it uses to verify clients' tickets."""

    def __init__(self, keys: KerberosKeys) -> None:
        """Load the node's keys. Raises ConfigException if they can't be used."""
        _use_java_krb5_conf()
        try:
            self._credentials = _credentials(keys, "accept")
            user = gssapi.Name("user", gssapi.NameType.user).canonicalize(gssapi.MechType.kerberos)
            self.default_realm = str(user).partition("@")[2]
        except gssapi.exceptions.GSSError as error:
            raise ConfigException(f"Can't use the Kerberos keys of this node: {error}") from error

    def new_ticket_check(self) -> "KerberosTicket":
        return KerberosTicket(gssapi.SecurityContext(creds=self._credentials, usage="accept"))


class KerberosTicket:
    """Verifies one client's ticket (implements `TicketCheck`)."""

    def __init__(self, context: Any) -> None:
        self._context = context
        self.client: str | None = None

    def accept(self, message: bytes) -> bytes:
        try:
            response = self._context.step(message)
            if self._context.complete:
                self.client = str(self._context.initiator_name)
        except gssapi.exceptions.GSSError as error:
            raise ValueError(str(error)) from error
        return response or b""

    def sign(self, message: bytes) -> bytes:
        return bytes(self._context.wrap(message, encrypt=False).message)

    def verify(self, message: bytes) -> bytes:
        try:
            return bytes(self._context.unwrap(message).message)
        except gssapi.exceptions.GSSError as error:
            raise ValueError(str(error)) from error


def service_name(options: Mapping[str, str], value: Callable[[str], str | None]) -> str:
    """Return the service part of the nodes' principals, from the login module or a property."""
    names = {options.get("serviceName"), value("sasl.kerberos.service.name")} - {None}
    if len(names) > 1:
        raise ConfigException("Conflicting serviceName values found in JAAS and Kafka configs")
    if not names:
        raise ConfigException("No serviceName defined in either JAAS or Kafka config")
    return names.pop() or ""


def _use_java_krb5_conf() -> None:
    """Use `-Djava.security.krb5.conf` from KAFKA_OPTS as the default for KRB5_CONFIG.

    A path that doesn't exist is ignored, because it would hide a working /etc/krb5.conf.
    """
    path = system_property("java.security.krb5.conf", os.environ)
    if path is not None and os.access(path, os.F_OK):
        os.environ.setdefault("KRB5_CONFIG", path)


def _credentials(keys: KerberosKeys, usage: str) -> Any:
    """Load the credentials from the keytab or ticket cache. Raises GSSError."""
    store = dict[str, str]()
    name = None
    if keys.keytab and usage == "accept":
        store["keytab"] = keys.keytab
    elif keys.keytab:
        store |= {"client_keytab": keys.keytab, "ccache": f"MEMORY:{keys.principal}"}
    elif keys.ticket_cache:
        store["ccache"] = keys.ticket_cache

    if keys.principal:
        name = gssapi.Name(keys.principal, gssapi.NameType.kerberos_principal)
    return gssapi.Credentials(name=name, usage=usage, store=store or None)
