"""Validates new certificates before they replace the old (`SslFactory.validateReconfiguration`)."""

import time

from ottla.net.tls.identity import identity_of
from ottla.net.tls.settings import TlsError, TlsSettings
from ottla.net.tls.stores import KeyPair


def check_replacement(old: KeyPair | None, new: KeyPair | None, settings: TlsSettings) -> None:
    """Raise TlsError if the new certificate has expired, or names a different node than the old one."""
    if old is None or new is None:
        return

    before = identity_of(old)
    after = identity_of(new)
    if after.valid_until_s < time.time():
        raise TlsError(f"The certificate of {after.subject} has expired.")
    if before.subject != after.subject and not settings.allow_dn_changes:
        raise TlsError(
            f"Keystore DistinguishedName does not match: existing={before.subject}, new={after.subject}. "
            "To allow this, set ssl.allow.dn.changes=true."
        )
    if not before.hosts <= after.hosts and not settings.allow_san_changes:
        raise TlsError(
            f"Keystore SubjectAltNames do not match: existing={sorted(before.hosts)}, "
            f"new={sorted(after.hosts)}. To allow this, set ssl.allow.san.changes=true."
        )
