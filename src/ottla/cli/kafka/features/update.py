"""Implements the `upgrade`, `downgrade` and `disable` subcommands of `kafka-features`."""

import sys
from argparse import Namespace
from collections.abc import Mapping

from ottla.cli.java.exceptions import JavaException, message_of
from ottla.cli.kafka.features.tables import default_levels, name_and_level
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.features import FeatureUpgradeType, update_features
from ottla.java.hash_order import hash_order
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.metadata import metadata_version

Outcome = Mapping[str, ApiError | CallTimedOut | UnsupportedVersion | None]


async def update(cluster: Cluster, given: Namespace) -> None:
    """Change feature levels and print the results.

    Raises JavaException if any level is invalid or is rejected.
    """
    levels = _levels(given)
    if not levels:
        raise JavaException(f"You must specify at least one feature to {given.command}")

    outcome = await _outcome(cluster, given, levels)
    for feature in sorted(levels):
        sys.stdout.write(_result_text(given, feature, levels[feature], outcome[feature]))

    failed = sum(error is not None for error in outcome.values())
    if failed:
        raise JavaException(f"{failed} out of {len(levels)} operation(s) failed.")


async def _outcome(cluster: Cluster, given: Namespace, levels: dict[str, int]) -> Outcome:
    ordered = {feature: levels[feature] for feature in hash_order(levels)}
    call = update_features(ordered, _direction(given), validate_only=given.dry_run)
    try:
        outcome = await cluster.call(call)
    except (CallTimedOut, UnsupportedVersion) as error:
        return dict.fromkeys(levels, error)
    return dict(outcome)


def _direction(given: Namespace) -> FeatureUpgradeType:
    if given.command == "upgrade":
        return FeatureUpgradeType.UPGRADE
    return FeatureUpgradeType.UNSAFE_DOWNGRADE if given.unsafe else FeatureUpgradeType.SAFE_DOWNGRADE


def _levels(given: Namespace) -> dict[str, int]:
    features = given.feature
    if given.command == "disable":
        return _distinct([(feature, 0) for feature in features])

    release = given.release_version
    metadata = given.metadata
    if release is not None:
        if metadata is not None or features:
            raise JavaException("Can not specify `release-version` with other feature flags.")
        levels = default_levels(release)
        if given.command == "upgrade":
            return {feature: level for feature, level in levels.items() if level}
        return levels

    first = []
    if metadata is not None:
        sys.stdout.write(" `metadata` flag is deprecated and may be removed in a future release.\n")
        first.append((metadata_version.FEATURE, default_levels(metadata)[metadata_version.FEATURE]))
    return _distinct(first + [name_and_level(feature) for feature in features])


def _distinct(pairs: list[tuple[str, int]]) -> dict[str, int]:
    levels: dict[str, int] = {}
    for feature, level in pairs:
        if feature in levels:
            raise JavaException(f"Feature {feature} was specified more than once.")
        levels[feature] = level
    return levels


def _result_text(given: Namespace, feature: str, level: int, error: Exception | None) -> str:
    dry = given.dry_run
    verb = given.command
    if error is None:
        done = "disabled" if verb == "disable" else f"{verb}d to {level}"
        return f"{feature} {'can be' if dry else 'was'} {done}.\n"
    wanted = f"disable {feature}" if verb == "disable" else f"{verb} {feature} to {level}"
    return f"{'Can' if dry else 'Could'} not {wanted}. {message_of(error)}\n"
