"""Tracks usage for clients with a quota, and computes their throttle times (`ClientQuotaManager`)."""

from collections import OrderedDict
from hashlib import sha256
from typing import Any, Final, NamedTuple, TypeVar

from ottla.server.core.metadata.client_quotas import ClientQuotasImage
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.quotas.quota import (
    CONTROLLER_MUTATIONS,
    FETCHED_BYTES,
    PRODUCED_BYTES,
    REQUEST_TIME,
    Quota,
    find_quota,
)
from ottla.server.core.quotas.rate import Rate, TokenBucket, Windows

Key = TypeVar("Key")
_REMEMBERED_MAX: Final = 10_000
"""The maximum number of clients whose quotas and rates are cached. A limit is needed because a client can
make up any number of client ids."""
_CLIENT_ID_LENGTH_MAX: Final = 255
"""Client ids longer than this are stored as hashes, because a single id can take up 128 kB."""


class ClientQuotas(NamedTuple):
    """The quotas that apply to one client. A field is None if there is no quota of that kind."""

    produced_bytes: Quota | None
    fetched_bytes: Quota | None
    request_time: Quota | None
    """The quota for request processing time, as a percentage of one CPU core."""
    mutations: Quota | None

    @property
    def measures_requests(self) -> bool:
        """Whether the node has to measure each of this client's requests."""
        return self[:3] != (None, None, None)


UNLIMITED: Final = ClientQuotas(None, None, None, None)


class QuotaManager:
    """Enforces the quotas for all of a node's clients."""

    def __init__(self, windows: Windows, mutation_windows: Windows) -> None:
        self._windows = windows
        self._mutation_windows = mutation_windows
        self._image: ClientQuotasImage = EMPTY.client_quotas
        self._by_client: dict[tuple[str, str], ClientQuotas] = {}
        self._rates: OrderedDict[tuple[str, str, str], Rate] = OrderedDict()
        self._buckets: OrderedDict[tuple[str, str], TokenBucket] = OrderedDict()

    @property
    def is_used(self) -> bool:
        """Whether any client has a quota."""
        return bool(self._image)

    def use_image(self, image: ClientQuotasImage) -> bool:
        """Switch to a new quota image, and return whether it differs from the current one."""
        if image is self._image:
            return False
        self._image = image
        self._by_client = {}
        return True

    def quotas_of(self, user: str, client_id: str) -> ClientQuotas:
        """Return the quotas that apply to a client."""
        quotas = self._by_client.get((user, client_id))
        if quotas is None:
            if len(self._by_client) >= _REMEMBERED_MAX:
                self._by_client.clear()
            keys = (PRODUCED_BYTES, FETCHED_BYTES, REQUEST_TIME, CONTROLLER_MUTATIONS)
            quotas = ClientQuotas(*[find_quota(self._image, key, user, client_id) for key in keys])
            if len(client_id) <= _CLIENT_ID_LENGTH_MAX:
                self._by_client[user, client_id] = quotas
        return quotas

    def use(self, key: str, quota: Quota, amount: float, now_ms: int) -> int:
        """Record a client's usage, and return the client's throttle time in milliseconds."""
        rate = self._rate(key, quota)
        rate.record(amount, now_ms)
        return rate.throttle_ms(quota.rate, now_ms)

    def refund(self, key: str, quota: Quota, amount: float, now_ms: int) -> None:
        """Undo `use` for a response that was not sent."""
        self._rate(key, quota).record(-amount, now_ms)

    def burst_max(self, quota: Quota) -> int:
        """Return the largest burst that a client may use at once."""
        number, size_ms = self._windows
        return int(quota.rate * (number - 1) * size_ms / 1000)

    def mutations(self, user: str, client_id: str) -> "MutationQuota | None":
        """Return a client's quota for creating and deleting partitions, or None if it has none."""
        quota = self.quotas_of(user, client_id).mutations
        if quota is None:
            return None

        key = quota.user, _short_id(quota.client_id)
        bucket = self._buckets.setdefault(key, TokenBucket(self._mutation_windows))
        _keep_latest(self._buckets, key)
        return MutationQuota(bucket, quota.rate)

    def _rate(self, key: str, quota: Quota) -> Rate:
        name = key, quota.user, _short_id(quota.client_id)
        rate = self._rates.get(name)
        if rate is None:
            rate = self._rates[name] = Rate(self._windows)
        _keep_latest(self._rates, name)
        return rate


class MutationQuota(NamedTuple):
    """One client's controller mutation quota, which limits created and deleted partitions (KIP-599)."""

    bucket: TokenBucket
    per_second: float

    def throttle_ms(self, now_ms: int) -> int:
        return self.bucket.throttle_ms(self.per_second, now_ms)

    def take(self, amount: int, now_ms: int) -> None:
        self.bucket.take(amount, self.per_second, now_ms)


def _short_id(client_id: str) -> str:
    """Return the client id, or its hash if it is too long to store."""
    return client_id if len(client_id) <= _CLIENT_ID_LENGTH_MAX else sha256(client_id.encode()).hexdigest()


def _keep_latest(entries: "OrderedDict[Key, Any]", used: "Key") -> None:
    """Mark an entry as the most recently used, and evict the oldest one if there are too many."""
    entries.move_to_end(used)
    if len(entries) > _REMEMBERED_MAX:
        entries.popitem(last=False)
