"""The interfaces of transformations and predicates (KIP-66, KIP-585)."""

from abc import ABC, abstractmethod

from ottla.connect.api.plugin import Plugin
from ottla.connect.api.records import Record


class Transformation(Plugin, ABC):
    """Changes each record between a connector and Kafka. A plain function like `apply` can be one too."""

    @abstractmethod
    def apply(self, record: Record) -> Record | None:
        """Return a changed copy of the record, or None to drop it. Raises DataError."""


class Predicate(Plugin, ABC):
    """Decides to which records a transformation applies."""

    @abstractmethod
    def test(self, record: Record) -> bool:
        """Return whether the record matches."""
