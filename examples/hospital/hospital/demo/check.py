"""Continuously checks that every admission in the database has a bed on the board and exactly one bill."""

import asyncio
import os
import sys
import time
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, Final, Literal

from hospital.calls import call
from hospital.events import Bill
from hospital.settings import KAFKA
from ottla.client import Consumer, KafkaError, Topic, UndecodableRecord
from ottla.client.schemas import JsonSchema, SchemaRegistry

_GRACE_PERIOD_S: Final = 5
"""Admissions more recent than this may still be in flight, so they aren't checked yet."""
_LATE_AFTER_S: Final = 120
"""How long to wait for a bill. None of the injected faults should delay one for this long."""


@dataclass(frozen=True)
class Verdict:
    state: Literal["green", "waiting", "late", "wrong"]
    """A `late` verdict can turn `green` again, but `wrong` is final."""
    text: str
    admissions: int = 0
    beds: int = 0
    bills: int = 0


def judge(
    admissions: Sequence[Mapping[str, Any]],
    beds: Mapping[str, str],
    shown: Collection[str],
    bills: Counter[str],
    now_s: float,
) -> Verdict:
    """Compare the admissions with the board and the bills.

    `beds` maps every stay known to the board to its bed, and `shown` lists the stays currently displayed in a
    bed. Read `admissions` last, so that it includes every admission that the board and billing have seen.
    """
    true_beds = {row["id"]: row["bed"] for row in admissions}
    due = [row["id"] for row in admissions if row["admitted_s"] < now_s - _GRACE_PERIOD_S]
    placed = beds.keys() - {row["id"] for row in admissions if row["taken_bed"] and row["id"] not in shown}
    counts = len(due), sum(stay in placed for stay in due), sum(bills[stay] == 1 for stay in due)

    if wrong := [stay for stay in bills if stay not in true_beds]:
        return Verdict("wrong", f"A bill is for {wrong[0]}, which is no admission.", *counts)
    if wrong := [stay for stay, count in bills.items() if count > 1]:
        return Verdict("wrong", f"Admission {wrong[0]} has {bills[wrong[0]]} bills.", *counts)
    if wrong := [stay for stay, bed in beds.items() if bed != true_beds.get(stay)]:
        return Verdict("wrong", f"The board has admission {wrong[0]} in the wrong bed.", *counts)

    if missing := [stay for stay in due if stay not in bills or stay not in placed]:
        what = "bed on the board" if missing[0] in bills else "bill"
        return Verdict("waiting", f"Admission {missing[0]} waits for its {what}.", *counts)
    if not due:
        return Verdict("waiting", "No patient has arrived yet.")
    return Verdict("green", "Every admission has its bed and exactly one bill.", *counts)


def with_patience(verdict: Verdict, waited_s: float) -> Verdict:
    """Mark the verdict `late` after a long wait.

    Waiting is the only way to tell a lost bill from a delayed one.
    """
    if verdict.state == "waiting" and waited_s > _LATE_AFTER_S:
        return replace(verdict, state="late", text=f"{verdict.text} That takes too long: see the logs.")
    return verdict


class Check:
    def __init__(
        self, kafka: Mapping[str, str], registry_url: str, admissions_url: str, board_url: str
    ) -> None:
        self.verdict = Verdict("waiting", "The check starts.")
        registry = SchemaRegistry(
            registry_url, username=kafka.get("sasl.username"), password=kafka.get("sasl.password")
        )
        self._topic = Topic("bills", value=JsonSchema(registry, Bill))
        self._kafka = kafka
        self._admissions_url = admissions_url
        self._board_url = board_url
        self._bills = Counter[str]()

    async def run(self) -> None:
        await asyncio.gather(self._count_bills(), self._compare())

    async def _count_bills(self) -> None:
        while True:
            self._bills = Counter()
            consumer = Consumer(self._topic, properties=self._kafka)
            try:
                async with consumer:
                    while True:
                        with suppress(UndecodableRecord):  # skip records that aren't bills
                            async for record in consumer:
                                self._bills[record.value.admission] += 1
            except KafkaError:
                await asyncio.sleep(1)

    async def _compare(self) -> None:
        green_s = time.monotonic()
        while True:
            try:
                bills = self._bills.copy()
                beds = await call("GET", f"{self._board_url}/stays")
                shown = [bed["admission"] for bed in (await call("GET", f"{self._board_url}/state"))["beds"]]
                admissions = await call("GET", f"{self._admissions_url}/admissions")
                verdict = judge(admissions, beds, shown, bills, time.time())
            except OSError:
                verdict = replace(self.verdict, state="waiting", text="Admissions or the board is down.")

            if verdict.state == "green":
                green_s = time.monotonic()
            if self.verdict.state != "wrong":
                self.verdict = with_patience(verdict, time.monotonic() - green_s)
            await asyncio.sleep(1)


async def main(admissions_url: str, board_url: str) -> None:
    """Print the verdict whenever it changes. This replaces the panel when the hospital runs in containers."""
    check = Check(KAFKA, os.environ["SCHEMA_REGISTRY_URL"], admissions_url, board_url)
    last = None
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(check.run())
        while True:
            if (verdict := check.verdict) != last:
                print(
                    f"{verdict.state}: {verdict.admissions} admissions, {verdict.bills} bills. {verdict.text}"
                )
            last = verdict
            await asyncio.sleep(1)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
