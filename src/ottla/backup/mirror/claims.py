"""Records which backup owns a mirror, so that other backups can't delete the owner's segments.

Claims are immutable, numbered objects, and the highest number wins. If two backups claim a mirror at the same
time, only one of them succeeds. Reads may raise StoreUnavailable, or BackupError if a claim is corrupt.
"""

from collections.abc import Sequence
from itertools import pairwise
from math import inf
from typing import Final

import msgspec

from ottla.backup.errors import BackupError
from ottla.backup.mirror.stores import mirror_owner, top_names
from ottla.backup.repository.repository import Repository
from ottla.client.runtime.ports import wall_ms
from ottla.host.ports import ObjectStore
from ottla.server.core.tiering.layout import OWNER
from ottla.server.runtime.tiering.objects import read_owner

CLAIMS: Final = "claims"


class Claim(msgspec.Struct, frozen=True):
    """A record that a backup, running with the given `--keep`, has owned the mirror since `time_ms`."""

    number: int
    cluster_id: str
    backup_id: str
    keep_ms: int | None
    time_ms: int


class Claimant:
    """Claims the mirror once for a backup process, and then checks that the claim still holds."""

    def __init__(
        self, store: ObjectStore, repository: Repository, keep_ms: int | None, *, takes_over: bool
    ) -> None:
        self._store = store
        self._repository = repository
        self._keep_ms = keep_ms
        self._takes_over = takes_over
        self._has_claimed = False

    async def check(self) -> None:
        """Raise BackupError unless the mirror belongs to this backup. The first call tries to claim it."""
        expected_owner = mirror_owner(self._repository.cluster_id)
        # Only initialize the mirror on the first call. After that, an empty mirror means that the share is no
        # longer mounted.
        if not self._has_claimed and not await top_names(self._store):
            await self._store.create(OWNER, expected_owner.encode())
        if (owner := await read_owner(self._store)) != expected_owner:
            raise BackupError(
                f"The mirror does not belong to {expected_owner}: its owner is {owner or 'not named'}. Mount "
                "the right store, or start the backup with an empty directory or prefix as --mirror."
            )

        last = await _last_claim(self._store)
        if await self._should_claim(last):
            await self._append(number=last.number + 1 if last else 1)
            last = await _last_claim(self._store)
        if last is None or last.backup_id != self._repository.id:
            raise BackupError(
                "The mirror belongs to another backup of this cluster. Give each backup its own --mirror. "
                "If this backup replaces the other one (for example, to change the key), start it with "
                "--take-over-mirror."
            )
        self._has_claimed = True

    async def is_shared(self) -> bool:
        """Return whether an earlier backup's restore points may still need the mirror."""
        claims = [await _read(self._store, key) for key in await _claim_keys(self._store)]
        return wall_ms() < _shared_until_ms(claims, self._repository.id)

    async def _should_claim(self, last: Claim | None) -> bool:
        if last is None:  # a backup without a series can't have written the segments
            is_unused = set(await top_names(self._store)) <= {OWNER, CLAIMS}
            return is_unused or self._takes_over or bool(await self._repository.series())
        if self._has_claimed:
            return False
        return last.keep_ms != self._keep_ms if last.backup_id == self._repository.id else self._takes_over

    async def _append(self, number: int) -> None:
        claim = Claim(
            number=number,
            cluster_id=self._repository.cluster_id,
            backup_id=self._repository.id,
            keep_ms=self._keep_ms,
            time_ms=wall_ms(),
        )
        await self._store.create(f"{CLAIMS}/{number:06}", msgspec.json.encode(claim))


async def is_mirror_of(store: ObjectStore, cluster_id: str, key_prefix: str = "") -> bool:
    """Return whether a store is a cluster's backup mirror.

    A mirror that has since been handed over still counts.
    """
    owner = await read_owner(store, key_prefix + OWNER)
    if owner == mirror_owner(cluster_id):
        return True
    last = None if owner is None else await _last_claim(store, key_prefix)
    return last is not None and last.cluster_id == cluster_id


def _shared_until_ms(claims: Sequence[Claim], backup_id: str) -> float:
    """Return the time until which previous owners may still need the mirror.

    Each previous owner may need the mirror for its `--keep` period, measured from when it lost ownership.
    """
    ends_ms = [
        successor.time_ms + (claim.keep_ms or inf)
        for claim, successor in pairwise(claims)
        if claim.backup_id not in (backup_id, successor.backup_id)
    ]
    return max(ends_ms, default=-inf)


async def _last_claim(store: ObjectStore, key_prefix: str = "") -> Claim | None:
    keys = await _claim_keys(store, key_prefix)
    return await _read(store, keys[-1]) if keys else None


async def _claim_keys(store: ObjectStore, key_prefix: str = "") -> list[str]:
    directory = key_prefix + CLAIMS
    return [f"{directory}/{name}" for name in await store.names(directory) if name.isdecimal()]


async def _read(store: ObjectStore, key: str) -> Claim:
    try:
        return msgspec.json.decode(await store.get(key) or b"", type=Claim)
    except (msgspec.DecodeError, UnicodeDecodeError):
        raise BackupError(
            f"The object {key} in the mirror is damaged. Delete it, and restart the backup."
        ) from None
