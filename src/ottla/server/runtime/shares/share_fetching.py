"""Serves ShareFetch requests, waiting until there are records for the member."""

import asyncio
from collections.abc import Callable, Sequence
from typing import NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.runtime.loop.deadlines import Deadline, Deadlines
from ottla.server.runtime.shares.found_records import FoundRecords
from ottla.server.runtime.shares.share_partition_leader import PartitionFailure, SharePartitionLeader


class ShareFetchParams(NamedTuple):
    """The parameters of a member's ShareFetch request."""

    member_id: str
    max_wait_ms: int
    min_bytes: int
    max_bytes: int
    max_records: int
    batch_size: int
    is_strict: bool
    """Whether `max_records` is a hard limit, in which case batches may have to be split (KIP-1206)."""


class ShareFetched(NamedTuple):
    """The result for one partition."""

    key: SharePartitionKey
    failure: PartitionFailure | None = None
    found: FoundRecords | None = None


class PendingShareFetch:
    """Tracks a ShareFetch request from its arrival until its results are ready."""

    def __init__(
        self,
        leaders: Sequence[SharePartitionLeader],
        params: ShareFetchParams,
        deadlines: Deadlines,
        check_permission: Callable[[SharePartitionKey], ErrorCode],
    ) -> None:
        """`check_permission` returns an error if the member is no longer allowed to read a partition."""
        self._check_permission = check_permission
        self._leaders = leaders
        self._params = params
        self._deadlines = deadlines
        self._fetched: Deferred[list[ShareFetched]] = Deferred()
        self._deadline: Deadline | None = None
        self._is_scheduled = self._is_over = False

    def begin(self, now_ms: int) -> Deferred[list[ShareFetched]]:
        """Return the results, which become available when records arrive or the request times out."""
        params = self._params
        if not self._leaders or params.max_records <= 0 or params.max_bytes <= 0:
            self._complete([])
            return self._fetched

        for leader in self._leaders:
            leader.watch(self, self._read_soon)
        self._deadline = self._deadlines.at(now_ms + max(params.max_wait_ms, 0), self._time_out)
        self._read()
        return self._fetched

    def cancel(self) -> None:
        """Stop waiting."""
        self._is_over = True
        if self._deadline is not None:
            self._deadline.cancel()
        for leader in self._leaders:
            leader.unwatch(self)

    def _read_soon(self) -> None:
        """Schedule a single read in the next event loop iteration, however many changes occur."""
        if not self._is_scheduled:
            self._is_scheduled = True
            asyncio.get_running_loop().call_soon(self._read)

    def _read(self) -> None:
        """Complete the request if there are enough records."""
        self._is_scheduled = False
        if self._is_over:
            return

        found = self._find()
        sizes = [records.size for records in found.values() if isinstance(records, FoundRecords)]
        has_failed = len(sizes) < len(found) or any(leader.failure is not None for leader in self._leaders)
        if has_failed or (sizes and sum(sizes) >= self._params.min_bytes):
            results = self._acquire(found)
            if has_failed or any(
                result.found is not None or result.failure is not None for result in results
            ):
                self._complete(results)
            else:
                self._read_soon()  # those records were all aborted, but more may follow

    def _time_out(self) -> None:
        if not self._is_over:
            self._complete(self._acquire(self._find()))

    def _complete(self, results: list[ShareFetched]) -> None:
        self.cancel()
        self._fetched.settle(results)

    def _find(self) -> dict[SharePartitionLeader, FoundRecords | PartitionFailure]:
        """Return the records that the member can acquire, or the reason why they can't be read.

        Each partition gets an equal share of the byte limit.
        """
        max_bytes = self._params.max_bytes // len(self._leaders)
        found = {leader: leader.find(max_bytes, self._params.max_records) for leader in self._leaders}
        return {leader: records for leader, records in found.items() if records is not None}

    def _acquire(
        self, found: dict[SharePartitionLeader, FoundRecords | PartitionFailure]
    ) -> list[ShareFetched]:
        results = []
        params = self._params
        wanted = self._params.max_records
        for leader in self._leaders:
            records = found.get(leader)
            if records is not None and (error := self._check_permission(leader.key)):
                results.append(refused(leader.key, error))
                continue
            if isinstance(records, PartitionFailure):
                results.append(ShareFetched(leader.key, records))
                continue

            if records is not None and wanted > 0:
                records = leader.acquire(
                    params.member_id, records, wanted, params.batch_size, is_strict=params.is_strict
                )
                wanted -= sum(batch.last - batch.first + 1 for batch in records.acquired)
                leader.partition.traffic.bytes_out += records.size

            has_records = records is not None and bool(records.acquired)
            results.append(ShareFetched(leader.key, leader.failure, records if has_records else None))
        return results


def refused(key: SharePartitionKey, error: ErrorCode) -> ShareFetched:
    return ShareFetched(key, PartitionFailure(error))
