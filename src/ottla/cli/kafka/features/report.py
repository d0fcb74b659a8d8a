"""Implements `kafka-features describe`."""

import sys

from ottla.cli.java.exceptions import IllegalArgument
from ottla.cli.kafka.features.tables import format_level
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.features import describe_features


async def describe(cluster: Cluster, node: int | None) -> None:
    """Print the features as reported by `node`, or by any node if it is None."""
    if node is not None and node < 0:
        raise IllegalArgument(f"Invalid node id {node}: must be non-negative.")

    features = await cluster.call(describe_features(node))
    epoch = "-" if features.epoch is None else features.epoch
    for name, (low, high) in sorted(features.supported.items()):
        level = features.finalized.get(name, 0)
        sys.stdout.write(
            f"Feature: {name:40}  SupportedMinVersion: {format_level(name, low):15}  "
            f"SupportedMaxVersion: {format_level(name, high):15}  "
            f"FinalizedVersionLevel: {format_level(name, level):15}  Epoch: {epoch}\n"
        )
