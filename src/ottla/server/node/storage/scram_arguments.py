"""Parses the `--add-scram` option of `kafka-storage format` (KIP-900, `ScramParser`).

Example: `SCRAM-SHA-256=[name=alice,password=secret]`. `salt` and `iterations` are optional, and
`saltedpassword` can replace the password. RFC 5802 §3 defines the keys.
"""

from base64 import b64decode
from binascii import Error as Base64Error

from ottla.host.ports import Entropy
from ottla.protocol.scram import ITERATIONS_MAX, ITERATIONS_MIN, SCRAM_HASHES, scram_salt
from ottla.protocol.wire.messages.user_scram_credential_record import UserScramCredentialRecord
from ottla.server.core.metadata.scram import ScramKey, ScramMechanism, credential_record
from ottla.server.node.storage.log_directories import StorageError

_MECHANISMS = {mechanism.title: mechanism for mechanism in ScramMechanism}


def scram_record(argument: str, entropy: Entropy) -> UserScramCredentialRecord:
    """Return the record for an `--add-scram` argument. Raises StorageError."""
    mechanism, components = _parse(argument.strip())
    user = components.pop("name", None)
    if user is None:
        raise StorageError("You must supply 'name' to add-scram")

    salt = _decoded(components.pop("salt", None), "salt")
    iterations = _iterations(components.pop("iterations", None), mechanism)
    password = components.pop("password", None)
    salted_text = components.pop("saltedpassword", None)

    if components:
        raise StorageError(f"Unknown SCRAM configurations: {', '.join(sorted(components))}")
    if password is None and salted_text is None:
        raise StorageError("You must supply one of 'password' or 'saltedpassword' to add-scram")
    if password == "":
        raise StorageError("The 'password' for add-scram must not be empty")
    if password is None and salt is None:
        raise StorageError("You must supply 'salt' with 'saltedpassword' to add-scram")

    salt = salt if salt is not None else scram_salt(entropy.uuid() + entropy.uuid())
    if password is not None:
        salted_password = SCRAM_HASHES[mechanism.title].salted_password(password, salt, iterations)
    else:
        salted_password = _decoded(salted_text, "saltedPassword", is_secret=True) or b""
    return credential_record(ScramKey(mechanism, user), salted_password, salt, iterations)


def _parse(argument: str) -> tuple[ScramMechanism, dict[str, str]]:
    name, equals, config = argument.partition("=")
    if not equals:
        raise StorageError(f"Failed to find equals sign in SCRAM argument '{argument}'")
    mechanism = _MECHANISMS.get(name)
    if mechanism is None:
        raise StorageError(f"The add-scram mechanism {name} is not supported.")

    if not config.startswith("["):
        raise StorageError("Expected configuration string to start with [")
    if not config.endswith("]"):
        raise StorageError("Expected configuration string to end with ]")
    return mechanism, dict(_component(part) for part in config[1:-1].split(","))


def _component(text: str) -> tuple[str, str]:
    key, equals, value = text.partition("=")
    if not equals:
        # Hide the text, because it may be part of a password that contains a comma.
        raise StorageError("No equals sign found in SCRAM component: [hidden]")
    if len(value) >= 2 and value[0] == value[-1] == '"':
        value = value[1:-1]
    return key, value


def _decoded(text: str | None, what: str, *, is_secret: bool = False) -> bytes | None:
    try:
        return b64decode(text, validate=True) if text is not None else None
    except Base64Error as error:
        raise StorageError(f"Failed to decode given {what}: {'[hidden]' if is_secret else text}") from error


def _iterations(text: str | None, mechanism: ScramMechanism) -> int:
    try:
        iterations = int(text) if text is not None else ITERATIONS_MIN
    except ValueError as error:
        raise StorageError(f"Failed to parse iterations count: {text}") from error

    for is_allowed, limit in (
        (iterations >= ITERATIONS_MIN, f">= {ITERATIONS_MIN}"),
        (iterations <= ITERATIONS_MAX, f"<= {ITERATIONS_MAX}"),
    ):
        if not is_allowed:
            reason = f"The 'iterations' value must be {limit} for add-scram using {mechanism.name}"
            raise StorageError(reason)
    return iterations
