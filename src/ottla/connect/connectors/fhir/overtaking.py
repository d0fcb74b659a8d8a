"""Decides which records may be written while earlier records of their partition wait."""

from collections.abc import Sequence

from ottla.connect.connectors.fhir.interactions import Interaction


class Held:
    """The resources that waiting records change. A condition may mean any resource of its type."""

    def __init__(self) -> None:
        self._references: set[str | None] = set()
        self._types: set[str] = set()
        self._whole_types: set[str] = set()

    def add(self, interactions: Sequence[Interaction]) -> None:
        for interaction in interactions:
            self._references.add(interaction.reference)
            self._types.add(interaction.type)
            if interaction.condition:
                self._whole_types.add(interaction.type)

    def overlaps(self, interactions: Sequence[Interaction]) -> bool:
        """Return whether these interactions could change a resource that a waiting record changes."""
        return any(
            interaction.reference in self._references
            or interaction.type in (self._types if interaction.condition else self._whole_types)
            for interaction in interactions
        )
