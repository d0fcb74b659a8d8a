"""Builds TLS contexts for servers and clients."""

import ssl

from ottla.host.system_calls import private_file
from ottla.net.tls.ambiguous_issuer import with_own_issuer_first
from ottla.net.tls.settings import TlsError, TlsSettings
from ottla.net.tls.stores import KeyPair, read_authorities, read_key_pair

_VERSIONS = {"TLSv1.2": ssl.TLSVersion.TLSv1_2, "TLSv1.3": ssl.TLSVersion.TLSv1_3}
_CLIENT_AUTH = {"required": ssl.CERT_REQUIRED, "requested": ssl.CERT_OPTIONAL, "none": ssl.CERT_NONE}
_NEWEST_SUITES = ("TLS_AES_", "TLS_CHACHA20_")
"""The name prefixes of the TLS 1.3 cipher suites."""


def server_context(settings: TlsSettings) -> ssl.SSLContext:
    """Return the TLS context for a listener. Raises TlsError."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.options |= ssl.OP_NO_RENEGOTIATION
    key_pair = read_key_pair(settings)
    if key_pair is None:
        raise TlsError("An SSL listener needs a key store. Set ssl.keystore.location.")
    _configure(context, settings, key_pair)
    context.verify_mode = _CLIENT_AUTH[settings.client_auth]
    return context


def client_context(settings: TlsSettings) -> ssl.SSLContext:
    """Return the context for connections to a node. Raises TlsError."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    _configure(context, settings, read_key_pair(settings))
    context.check_hostname = bool(settings.endpoint_identification_algorithm)
    return context


def _configure(context: ssl.SSLContext, settings: TlsSettings, key_pair: KeyPair | None) -> None:
    _limit_versions(context, settings)

    # As in Java, trust every certificate in the trust store, even if it isn't a root authority.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    authorities = read_authorities(settings)
    try:
        if authorities is None:
            context.load_default_certs(ssl.Purpose.SERVER_AUTH)
        else:
            context.load_verify_locations(
                cadata=with_own_issuer_first(authorities, key_pair.pem if key_pair else b"")
            )
    except (ssl.SSLError, ValueError) as error:
        source = settings.truststore_location or "ssl.truststore.certificates"
        raise TlsError(f"The trusted certificates in {source} can't be used: {error}") from None

    if key_pair is None:
        return
    try:
        _load(context, key_pair)
    except (ssl.SSLError, ValueError) as error:
        source = settings.keystore_location or "ssl.keystore.key"
        reason = f"The private key or the certificate in {source} can't be used: {error}."
        raise TlsError(f"{reason} If the key is encrypted, check ssl.key.password.") from None


def _load(context: ssl.SSLContext, key_pair: KeyPair) -> None:
    password = key_pair.password or ""  # None could make OpenSSL prompt on the terminal
    if key_pair.path is not None:
        context.load_cert_chain(key_pair.path, password=password)
        return
    with private_file(key_pair.pem) as path:  # OpenSSL can only load keys from files
        context.load_cert_chain(path, password=password)


def _limit_versions(context: ssl.SSLContext, settings: TlsSettings) -> None:
    versions = [_VERSIONS[name] for name in settings.enabled_protocols if name in _VERSIONS]
    if not versions:
        raise TlsError(f"ssl.enabled.protocols must contain one of {', '.join(_VERSIONS)}.")
    context.minimum_version = min(versions)
    context.maximum_version = max(versions)

    if not settings.cipher_suites:
        return
    older = [name for name in settings.cipher_suites if not name.startswith(_NEWEST_SUITES)]
    if older:
        try:
            context.set_ciphers(":".join(map(_openssl_name, older)))
        except ssl.SSLError:
            suites = ", ".join(older)
            raise TlsError(f"None of the suites in ssl.cipher.suites are supported here: {suites}") from None
    else:
        context.minimum_version = ssl.TLSVersion.TLSv1_3

    if len(older) == len(settings.cipher_suites):
        context.maximum_version = ssl.TLSVersion.TLSv1_2


def _openssl_name(suite: str) -> str:
    """Return OpenSSL's name for a cipher suite, such as ECDHE-RSA-AES256-GCM-SHA384."""
    exchange, _, cipher = suite.removeprefix("TLS_").partition("_WITH_")
    cipher = cipher.replace("AES_", "AES").replace("_CBC", "").replace("_POLY1305_SHA256", "_POLY1305")
    return (cipher if exchange == "RSA" else f"{exchange}_{cipher}").replace("_", "-")
