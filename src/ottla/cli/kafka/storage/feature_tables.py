"""Reports each release's default feature levels, and the dependencies between features (KIP-1022)."""

from collections.abc import Iterator

from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.features import (
    ELR_VERSION,
    SUPPORTED,
    release_levels,
)
from ottla.server.node.storage.log_directories import StorageError


def version_mapping(release: str | None) -> Iterator[str]:
    """Yield the `version-mapping` output, raising StorageError if the release is unknown."""
    name = metadata_version.NAMES[metadata_version.LATEST_PRODUCTION] if release is None else release
    try:
        level = metadata_version.parse_level(name)
    except ValueError as error:
        raise StorageError(str(error)) from None

    yield f"{metadata_version.FEATURE}={level} ({name})"
    for feature, default in release_levels(level).items():
        yield f"{feature}={default}"


def dependencies(argument: str) -> Iterator[str]:
    """Yield the `feature-dependencies` output for `feature=level`, raising StorageError if it is invalid."""
    feature, level = _feature_and_level(argument)
    if feature == metadata_version.FEATURE:
        if level not in metadata_version.NAMES:
            raise StorageError(f"Unknown metadata.version {level}")
        yield f"{feature}={level} ({metadata_version.NAMES[level]}) has no dependencies."
        return

    if feature not in SUPPORTED:
        raise StorageError(f"Unknown feature: {feature}")
    if level not in SUPPORTED[feature]:
        raise StorageError(f"Feature level {level} is not supported for feature {feature}")

    if (feature, level) != (ELR_VERSION, 1):
        yield f"{feature}={level} has no dependencies."
        return
    needed = metadata_version.ELR
    yield f"{feature}={level} requires:"
    yield f"    {metadata_version.FEATURE}={needed} ({metadata_version.NAMES[needed]})"


def _feature_and_level(argument: str) -> tuple[str, int]:
    feature, equals, level = argument.partition("=")
    if not equals:
        raise StorageError(
            f"Invalid feature format: {argument}. Expected format: 'feature=version' (e.g. 'group.version=1')"
        )
    try:
        return feature.strip(), int(level.strip())
    except ValueError:
        raise StorageError(f"Invalid version format: {level.strip()} for feature {feature.strip()}") from None
