"""The base classes for transformations and predicates (KIP-66, KIP-585)."""

from abc import ABC, abstractmethod
from typing import ClassVar

from ottla.connect.api.plugin import Plugin
from ottla.connect.api.records import Record


class Transformation(Plugin, ABC):
    """A single message transform (SMT), which modifies records on their way into or out of Kafka.

    A plain function with the signature of `apply` also works as a transformation.

    Java: `Transformation` (KIP-66).

    Example:
        ```python
        class PrefixTopic(Transformation):
            prefix: str

            def apply(self, record: Record) -> Record:
                return record.replace(topic=self.prefix + record.topic)
        ```
    """

    uses_key: ClassVar[bool] = True
    """Whether the transformation reads `record.key`. A sink's task doesn't decode a key that nothing uses."""

    @property
    def replaces_key(self) -> bool:
        """Whether every record gets a new key.

        :meta private:
        """
        return False

    @abstractmethod
    def apply(self, record: Record) -> Record | None:
        """Return a modified copy of the record, or None to drop it. Raises DataError."""


class Predicate(Plugin, ABC):
    """Decides which records a transformation applies to.

    Java: `Predicate` (KIP-585).

    Example:
        ```python
        class HasKey(Predicate):
            def test(self, record: Record) -> bool:
                return record.key is not None
        ```
    """

    uses_key: ClassVar[bool] = True
    """Whether the predicate reads `record.key`."""

    @abstractmethod
    def test(self, record: Record) -> bool:
        """Return whether the record matches."""
