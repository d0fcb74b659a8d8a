"""The supported, default and finalized feature levels (KIP-584, KIP-1022)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.record import ReplayError
from ottla.server.core.state_machine.maps import PersistentMap

if TYPE_CHECKING:
    from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord

KRAFT_VERSION: Final = "kraft.version"
TRANSACTION_VERSION: Final = "transaction.version"
GROUP_VERSION: Final = "group.version"
ELR_VERSION: Final = "eligible.leader.replicas.version"
SHARE_VERSION: Final = "share.version"
STREAMS_VERSION: Final = "streams.version"


class VersionRange(NamedTuple):
    """Levels from `low` to `high`, inclusive."""

    low: int
    high: int

    def __contains__(self, level: object) -> bool:
        return isinstance(level, int) and self.low <= level <= self.high

    def __str__(self) -> str:
        return str(self.low) if self.low == self.high else f"{self.low}-{self.high}"


DISABLED: Final = VersionRange(0, 0)
"""The supported range for a feature that a node doesn't know about."""

SUPPORTED: Final = {
    metadata_version.FEATURE: VersionRange(metadata_version.MINIMUM, metadata_version.LATEST_PRODUCTION),
    KRAFT_VERSION: VersionRange(0, 1),
    TRANSACTION_VERSION: VersionRange(0, 2),
    GROUP_VERSION: VersionRange(0, 1),
    ELR_VERSION: VersionRange(0, 1),
    SHARE_VERSION: VersionRange(0, 2),
    STREAMS_VERSION: VersionRange(0, 1),
}
"""The supported levels of each feature. Features that are not listed are supported only at level 0."""

_DEFAULT_SINCE: Final = {
    KRAFT_VERSION: (21,),
    TRANSACTION_VERSION: (24, 24),
    GROUP_VERSION: (22,),
    ELR_VERSION: (26,),
    SHARE_VERSION: (28, 31),
    STREAMS_VERSION: (29,),
}
"""For each feature, the metadata.version at which each of its levels (1, 2, ...) becomes the default."""

_DEPENDENCIES: Final = {(ELR_VERSION, 1): (metadata_version.FEATURE, metadata_version.ELR)}


def release_levels(level: int) -> dict[str, int]:
    """Return every other feature's default level for the release with this metadata.version."""
    return {
        name: sum(level >= first_level for first_level in since) for name, since in _DEFAULT_SINCE.items()
    }


def missing_dependency(feature: str, level: int, finalized: dict[str, int]) -> str | None:
    """Return an error message if `feature` at `level` needs a higher level than `finalized` has.

    Return None if no dependency is missing.
    """
    if level >= 1 and finalized.get(metadata_version.FEATURE, 0) < metadata_version.MINIMUM:
        return (
            f"{feature} could not be set to {level} because it depends on metadata.version="
            f"{metadata_version.MINIMUM} ({metadata_version.NAMES[metadata_version.MINIMUM]})"
        )

    dependency, min_level = _DEPENDENCIES.get((feature, level), (feature, 0))
    if finalized.get(dependency, 0) < min_level:
        return f"{feature} could not be set to {level} because it depends on {dependency} level {min_level}"
    return None


class FeaturesImage(NamedTuple):
    """The finalized feature levels. kraft.version is excluded, as it lives in Raft control records."""

    metadata_version: int | None = None
    """The finalized metadata.version. None only in an empty image."""
    levels: PersistentMap[str, int] = PersistentMap()
    """The levels of all other features, omitting those at level 0."""

    def get(self, feature: str) -> int | None:
        """Return a feature's finalized level, or None if it isn't set."""
        return self.metadata_version if feature == metadata_version.FEATURE else self.levels.get(feature)

    @property
    def elr_enabled(self) -> bool:
        """Whether eligible leader replicas are enabled (KIP-966)."""
        return self.levels.get(ELR_VERSION, 0) >= 1

    def finalized(self) -> dict[str, int]:
        """Return all finalized levels by name, with metadata.version first."""
        first = {} if self.metadata_version is None else {metadata_version.FEATURE: self.metadata_version}
        return first | dict(self.levels.sorted_items())


def set_level(image: FeaturesImage, record: FeatureLevelRecord) -> FeaturesImage:
    """Replay a FeatureLevelRecord.

    Records for kraft.version are ignored, because old Kafka versions wrote them by mistake (KAFKA-18979).
    """
    supported = SUPPORTED.get(record.name, DISABLED)
    if record.feature_level not in supported:
        raise ReplayError(
            record, f"{record.name} {record.feature_level} is not supported, only versions {supported} are"
        )

    if record.name == KRAFT_VERSION:
        return image
    if record.name == metadata_version.FEATURE:
        return image._replace(metadata_version=record.feature_level)
    if record.feature_level == 0:
        return image._replace(levels=image.levels.remove(record.name))
    return image._replace(levels=image.levels.set(record.name, record.feature_level))
