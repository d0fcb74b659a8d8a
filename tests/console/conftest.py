"""One broker, and a new console for each test."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from ottla.testing import Kafka, broker
from tests.support.console import Visitor, console

Audit = Callable[[], list[dict[str, Any]]]


@pytest.fixture(scope="package")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.fixture
def visitor(kafka: Kafka, tmp_path: Path) -> Iterator[Visitor]:
    with console(kafka.bootstrap, {"audit.file": str(tmp_path / "audit")}) as running:
        yield running


@pytest.fixture
def audit(tmp_path: Path) -> Audit:
    """Returns the entries of the audit trail."""
    return lambda: [json.loads(line) for line in (tmp_path / "audit").read_text().splitlines()]
