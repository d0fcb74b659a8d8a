"""Creates clients for the password-based SASL mechanisms."""

from ottla.host.ports import Entropy
from ottla.net.sasl.mechanism import SaslClient
from ottla.net.sasl.plain import Plain
from ottla.net.sasl.scram import Scram


def password_sasl_client(
    name: str, username: str, password: str, entropy: Entropy, is_by_token: bool = False
) -> SaslClient | None:
    """Return a SASL client for the mechanism `name`, or None if it does not use a password.

    If `is_by_token` is true, the user name and password are a delegation token's id and secret.
    """
    match name:
        case "PLAIN":
            return Plain(username, password)
        case "SCRAM-SHA-256" | "SCRAM-SHA-512":
            return Scram(name, username, password, entropy.uuid().hex(), is_by_token)
        case _:
            return None
