"""Stored SCRAM credentials (KIP-900).

These credentials can verify a password, but can't themselves be used to authenticate (RFC 5802 §3).
"""

from __future__ import annotations

from enum import IntEnum
from typing import TYPE_CHECKING, NamedTuple

from ottla.protocol.scram import SCRAM_HASHES
from ottla.server.core.metadata.record import ReplayError
from ottla.server.core.state_machine.maps import PersistentMap

if TYPE_CHECKING:
    from ottla.protocol.wire.messages.remove_user_scram_credential_record import (
        RemoveUserScramCredentialRecord,
    )
    from ottla.protocol.wire.messages.user_scram_credential_record import UserScramCredentialRecord


class ScramMechanism(IntEnum):
    """The SCRAM mechanisms, with the values used in records and requests."""

    SCRAM_SHA_256 = 1
    SCRAM_SHA_512 = 2

    @property
    def title(self) -> str:
        """The mechanism's SASL name, such as `SCRAM-SHA-256`."""
        return self.name.replace("_", "-")


class ScramKey(NamedTuple):
    """Identifies a credential by its mechanism and user."""

    mechanism: ScramMechanism
    user: str


class ScramCredential(NamedTuple):
    """The data needed to verify a password. The secret parts are hidden from `repr()`."""

    salt: bytes
    stored_key: bytes
    server_key: bytes
    iterations: int

    def __repr__(self) -> str:
        return f"ScramCredential(salt=[hidden], stored_key=[hidden], server_key=[hidden], {self.iterations=})"


ScramImage = PersistentMap[ScramKey, ScramCredential]


def credential_of(
    mechanism: ScramMechanism, salted_password: bytes, salt: bytes, iterations: int
) -> ScramCredential:
    """Derive the stored credential from a salted password."""
    formulas = SCRAM_HASHES[mechanism.title]
    stored_key = formulas.stored_key(formulas.client_key(salted_password))
    return ScramCredential(salt, stored_key, formulas.server_key(salted_password), iterations)


def credential_record(
    key: ScramKey, salted_password: bytes, salt: bytes, iterations: int
) -> UserScramCredentialRecord:
    """Build the record that stores a new credential."""
    from ottla.protocol.wire.messages.user_scram_credential_record import UserScramCredentialRecord

    credential = credential_of(key.mechanism, salted_password, salt, iterations)
    return UserScramCredentialRecord(
        name=key.user,
        mechanism=key.mechanism,
        salt=salt,
        stored_key=credential.stored_key,
        server_key=credential.server_key,
        iterations=iterations,
    )


def set_credential(image: ScramImage, record: UserScramCredentialRecord) -> ScramImage:
    credential = ScramCredential(record.salt, record.stored_key, record.server_key, record.iterations)
    return image.set(key_of(record), credential)


def remove_credential(image: ScramImage, record: RemoveUserScramCredentialRecord) -> ScramImage:
    key = key_of(record)
    if key not in image:
        raise ReplayError(record, f"user {key.user} has no credential for {key.mechanism.name}")
    return image.remove(key)


def key_of(record: UserScramCredentialRecord | RemoveUserScramCredentialRecord) -> ScramKey:
    try:
        return ScramKey(ScramMechanism(record.mechanism), record.name)
    except ValueError:
        raise ReplayError(record, f"{record.mechanism} is not a SCRAM mechanism") from None
