"""Chooses a new cluster's feature levels from the `kafka-storage format` options (KIP-1022)."""

from collections.abc import Mapping, Sequence

from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.features import (
    DISABLED,
    KRAFT_VERSION,
    SUPPORTED,
    missing_dependency,
    release_levels,
)
from ottla.server.node.storage.log_directories import StorageError


def parse_feature(text: str) -> tuple[str, int]:
    """Parse `feature=level`. Raises StorageError."""
    name, equals, level = text.partition("=")
    if not equals:
        raise StorageError(f"Can't parse feature=level string {text}: equals sign not found.")
    try:
        return name.strip(), int(level.strip())
    except ValueError:
        raise StorageError(
            f"Can't parse feature=level string {text}: unable to parse {level.strip()} as a short."
        ) from None


def initial_metadata_version(release_version: str | None, features: Mapping[str, int]) -> int:
    """Return the initial metadata.version level. Raises StorageError if Ottla doesn't support it."""
    supported = SUPPORTED[metadata_version.FEATURE]
    if metadata_version.FEATURE in features:
        if release_version is not None:
            raise StorageError(
                f"Use --release-version instead of --feature {metadata_version.FEATURE}=X to avoid ambiguity."
            )
        level = features[metadata_version.FEATURE]
        if level not in supported:
            raise StorageError(
                f"No MetadataVersion with feature level {level}. "
                f"Valid feature levels are from {supported.low} to {supported.high}."
            )
        return level

    if release_version is None:
        return metadata_version.LATEST_PRODUCTION

    try:
        level = metadata_version.parse_level(release_version)
    except ValueError:
        level = 0
    if level not in supported:
        names = ", ".join(metadata_version.NAMES[known] for known in range(supported.low, supported.high + 1))
        raise StorageError(
            f"Unknown metadata.version '{release_version}'. Supported metadata.version are: {names}"
        )
    return level


def initial_features(level: int, features: Mapping[str, int], *, has_dynamic_quorum: bool) -> dict[str, int]:
    """Return the levels of all features, including metadata.version and kraft.version.

    Raises StorageError.
    """
    known = sorted(set(SUPPORTED) - {metadata_version.FEATURE})
    for name in features:
        if name not in known and name != metadata_version.FEATURE:
            raise StorageError(f"Unsupported feature: {name}. Supported features are: {', '.join(known)}")

    levels = release_levels(level) | dict(features) | {metadata_version.FEATURE: level}
    levels[KRAFT_VERSION] = _kraft_version(features.get(KRAFT_VERSION), has_dynamic_quorum)
    for name in known:
        if levels[name] not in SUPPORTED.get(name, DISABLED):
            raise StorageError(f"No feature:{name} with feature level {levels[name]}")
        missing = missing_dependency(name, levels[name], levels)
        if missing is not None:
            raise StorageError(missing)
    return levels


def _kraft_version(level: int | None, has_dynamic_quorum: bool) -> int:
    if level == 0 and has_dynamic_quorum:
        raise StorageError(
            "Cannot set kraft.version to 0 if controller.quorum.voters is empty and one of the flags "
            "--standalone, --initial-controllers, or --no-initial-controllers is used. For dynamic "
            "controllers support, try removing the --feature flag for kraft.version."
        )
    if level and not has_dynamic_quorum:
        raise StorageError(
            f"Cannot set kraft.version to {level} unless controller.quorum.voters is empty and one of the "
            "flags --standalone, --initial-controllers, or --no-initial-controllers is used. For dynamic "
            "controllers support, try using one of --standalone, --initial-controllers, or "
            "--no-initial-controllers and removing controller.quorum.voters."
        )
    return level if level is not None else int(has_dynamic_quorum)


def parse_features(features: Sequence[str]) -> dict[str, int]:
    """Parse all `--feature` options. If a feature is repeated, the last level applies."""
    return dict(parse_feature(text) for text in features)
