"""Formats each release's default feature levels, and feature dependencies, for `kafka-features`."""

from collections.abc import Iterator

from ottla.cli.java.exceptions import JavaException
from ottla.cli.java.number import is_number
from ottla.cli.kafka.storage.feature_tables import dependencies, version_mapping
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.features import SUPPORTED
from ottla.server.node.storage.log_directories import StorageError

_SHORT = 16
_METADATA = metadata_version.FEATURE


def mapping_lines(release: str | None) -> list[str]:
    """Return the `version-mapping` output for a release, which defaults to the latest one.

    Raises JavaException if the release is unknown.
    """
    try:
        return list(version_mapping(release))
    except StorageError as error:
        raise JavaException(str(error)) from None


def default_levels(release: str) -> dict[str, int]:
    """Return each feature's default level in a release, raising JavaException if the release is unknown."""
    pairs = (line.partition("=") for line in mapping_lines(release))
    return {feature: int(level.split()[0]) for feature, _, level in pairs}


def dependency_lines(argument: str) -> Iterator[str]:
    """Yield the `feature-dependencies` output for `feature=level`, raising JavaException if it is invalid."""
    feature, level = name_and_level(argument)
    if feature != _METADATA and feature in SUPPORTED and level not in SUPPORTED[feature]:
        raise JavaException(f"No feature:{feature} with feature level {level}")
    try:
        yield from dependencies(f"{feature}={level}")
    except StorageError as error:
        raise JavaException(str(error)) from None


def format_level(feature: str, level: int) -> str:
    if feature != _METADATA:
        return str(level)
    return metadata_version.NAMES.get(level, f"UNKNOWN {level}")


def name_and_level(argument: str) -> tuple[str, int]:
    """Parse `feature=level`, raising JavaException if it is malformed."""
    name, equals, level = argument.partition("=")
    if not equals:
        raise JavaException(f"Can't parse feature=level string {argument}: equals sign not found.")
    if not is_number(level.strip(), _SHORT):
        raise JavaException(
            f"Can't parse feature=level string {argument}: unable to parse {level.strip()} as a short."
        )
    return name.strip(), int(level)
