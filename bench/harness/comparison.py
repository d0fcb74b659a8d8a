"""Runs cases on each contender in turn, so that background noise affects all of them."""

import os
import time
import warnings
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import NamedTuple
from unittest.mock import patch

from bench.cases.case import Case
from bench.harness.before import Before
from bench.harness.contenders import Contender
from bench.harness.figures import Figure, Figures, Unrepresentative
from bench.harness.nodes import Nodes
from bench.harness.results import OURS, Row, Summary
from bench.harness.warm_up import when_warm

_SHORT_S = 5


class Measurement(NamedTuple):
    """A planned measurement of one case on one contender."""

    case: Case
    contender: Contender

    def __str__(self) -> str:
        return f"{self.case.title}: {self.subject}"

    @property
    def subject(self) -> str:
        """The title of the contender or library being measured."""
        is_old = isinstance(self.contender, Before)
        return self.contender.title if is_old else self.case.library or self.contender.title

    @property
    def is_possible(self) -> bool:
        if isinstance(self.contender, Before):
            return Contender in self.case.on and self.case.library in (None, OURS)
        return type(self.contender) in self.case.on


class _Result(NamedTuple):
    """One measurement's figures. `flaw` explains why they are unrepresentative, and is otherwise empty."""

    figures: Figures
    flaw: str


class Comparison:
    """Measurements of several cases on several contenders."""

    def __init__(self, cases: Sequence[Case], contenders: Sequence[Contender], repetitions: int) -> None:
        self.measurements = [
            measurement
            for number in range(repetitions)
            for measurement in sorted(
                (Measurement(case, each) for case in cases for each in contenders),
                key=lambda each: contenders.index(each.contender) if each.case.alone else 0,
            )
            if measurement.is_possible and not (number and measurement.case.once)
        ]
        self._contenders = contenders
        self._measured: dict[str, dict[str, list[_Result]]] = {}
        self._used: dict[Measurement, set[Nodes]] = {}
        self.failed: dict[str, str] = {}

    def run(self, show_progress: Callable[[str], None]) -> None:
        """Run all measurements. The caller is responsible for closing the contenders afterwards.

        A case that fails on a contender isn't repeated on that contender.
        """
        try:
            for number, measurement in enumerate(self.measurements, 1):
                show_progress(f"{number}/{len(self.measurements)}  {measurement}")
                if str(measurement) not in self.failed:
                    self._measure(measurement)
        finally:
            show_progress("")

    def rows(self, section: str) -> list[Row]:
        """Return one row per figure, in the order of the cases."""
        return [
            Row(section, case, figure, _summaries(figure, by))
            for case, by in self._measured.items()
            for figure in next(iter(by.values()))[0].figures
        ]

    def _measure(self, measurement: Measurement) -> None:
        case, contender = measurement
        for other in self._contenders:
            if case.alone and other is not contender:
                other.tidy()

        sources = str(contender.checkout / "src")
        wide = "1" if contender.is_wide else ""
        try:
            with (
                patch.dict(os.environ, PYTHONPATH=sources, OTTLA_SOURCES=sources, OTTLA_WIDE=wide),
                warnings.catch_warnings(record=True, action="always", category=Unrepresentative) as warned,
            ):
                figures = self._figures(measurement)
        except Exception as error:  # noqa: BLE001  continue, and report failures at the end
            self.failed[str(measurement)] = repr(error)
        else:
            by = self._measured.setdefault(case.title, {})
            flaws = [str(warning.message) for warning in warned if warning.category is Unrepresentative]
            by.setdefault(measurement.subject, []).append(
                _Result(figures, ", and ".join(dict.fromkeys(flaws)))
            )

    def _figures(self, measurement: Measurement) -> Figures:
        """Run a measurement, and repeat it if it was the first one and finished quickly.

        In a virtual machine, the first write to each memory page is slow, which can triple a short
        measurement.
        """
        case, contender = measurement
        contender.used = self._used.setdefault(measurement, set())
        warm = partial(when_warm, partial(case.measure, contender), contender.used_pids, contender.scale)

        is_first = measurement.subject not in self._measured.get(case.title, {})
        began_s = time.monotonic()
        figures = warm(is_first=is_first)
        return (
            warm(is_first=False)
            if is_first and time.monotonic() - began_s < _SHORT_S * contender.scale
            else figures
        )


def _summaries(figure: Figure, by: Mapping[str, Sequence[_Result]]) -> dict[str, Summary]:
    """Summarize each contender's results for one figure.

    A peer's flawed results are dropped, unless all of them are flawed, in which case the summary notes the
    flaw. Ottla's own results always count.
    """
    summaries = {}
    for title, measured in by.items():
        results = [result._replace(flaw="") if title == OURS else result for result in measured]
        kept = [result for result in results if not result.flaw] or results
        if figure in kept[0].figures:
            summaries[title] = Summary.of([result.figures[figure] for result in kept], kept[0].flaw)
    return summaries
