"""Quota memory stays bounded even if clients make up arbitrary ids."""

import tracemalloc
from typing import Any

from ottla.server.core.quotas.quota import PRODUCED_BYTES
from ottla.server.core.quotas.quota_manager import QuotaManager
from ottla.server.core.quotas.rate import Windows

LONG = "c" * 32_000


def _manager() -> QuotaManager:
    """Return a manager with a quota of 100 bytes per second for each client id."""
    manager = QuotaManager(Windows(11, 1_000), Windows(11, 1_000))
    image: Any = {(("client-id", None),): {PRODUCED_BYTES: 100.0}}
    manager.use_image(image)
    return manager


def _produce(manager: QuotaManager, client_id: str, size: int) -> int:
    quota = manager.quotas_of("ana", client_id).produced_bytes
    assert quota is not None
    return manager.use(PRODUCED_BYTES, quota, size, 0)


def test_long_client_ids_are_not_kept() -> None:
    manager = _manager()
    tracemalloc.start()
    try:
        for number in range(100):
            _produce(manager, f"{LONG}{number}", 1)
        kept_bytes, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert kept_bytes < 500_000


def test_each_long_client_id_has_its_own_rate() -> None:
    manager = _manager()
    assert [_produce(manager, LONG + end, 1_000) for end in "aba"] == [0, 0, 10_000]
