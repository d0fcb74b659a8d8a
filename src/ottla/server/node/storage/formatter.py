"""Formats a node's log directories, like `kafka-storage format` (`StorageTool`, `Formatter`).

The messages match Kafka's. `meta.properties` is written last, because it marks a directory as formatted.
"""

import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from ottla.host.ports import Disk, Entropy
from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.protocol.wire.messages.user_scram_credential_record import UserScramCredentialRecord
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.features import KRAFT_VERSION
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.raft.positions import BOOTSTRAP_SNAPSHOT, EpochAndOffset
from ottla.server.core.raft.snapshots import snapshot_content, snapshot_name
from ottla.server.core.raft.voters import VoterSet
from ottla.server.node.storage.bootstrap_checkpoint import BOOTSTRAP_FILE, bootstrap_content, feature_records
from ottla.server.node.storage.initial_controllers import (
    InitialController,
    InvalidController,
    initial_voters,
    parse_initial_controllers,
)
from ottla.server.node.storage.initial_features import (
    initial_features,
    initial_metadata_version,
    parse_features,
)
from ottla.server.node.storage.log_directories import (
    METADATA_PARTITION_DIRECTORY,
    MetaPropertiesEnsemble,
    StorageError,
    load_log_directories,
    new_directory_id,
    verify,
    write_meta_properties,
)
from ottla.server.node.storage.meta_properties import META_PROPERTIES_FILE, MetaProperties
from ottla.server.node.storage.scram_arguments import scram_record

RESTORING_FILE = "restore-in-progress"
"""A marker file that exists while a backup is being restored into the directory."""
RESTORED_SNAPSHOT = EpochAndOffset(epoch=1, offset=1)
LinePrinter = Callable[[str], None]
"""A callback that prints one line of output."""


@dataclass(frozen=True, slots=True)
class NodeToFormat:
    """The part of a node's configuration that is needed for formatting."""

    node_id: int
    process_roles: frozenset[str]
    log_dirs: tuple[str, ...]
    metadata_log_dir: str
    controller_listener: str
    """The first of `controller.listener.names`."""
    advertised_controller: tuple[str, int] | None
    """Host (may be empty) and port of this node's controller listener, or None."""
    has_static_voters: bool
    """Whether `controller.quorum.voters` is set."""


@dataclass(frozen=True, slots=True)
class FormatOptions:
    """The options of `kafka-storage format`."""

    cluster_id: str
    standalone: bool = False
    initial_controllers: str | None = None
    no_initial_controllers: bool = False
    ignore_formatted: bool = False
    release_version: str | None = None
    features: Sequence[str] = ()
    add_scram: Sequence[str] = ()
    restored: Sequence[MetadataRecord] = ()
    """Metadata from a backup, which is written to the initial voters' first snapshot."""


@dataclass(frozen=True, slots=True)
class _Plan:
    node: NodeToFormat
    cluster_id: str
    records: tuple[MetadataRecord, ...]
    level: int
    kraft_version: int
    controllers: dict[int, InitialController]
    """The initial voters. Empty if the quorum is static, or if this node will join it later."""
    restored: Sequence[MetadataRecord]

    @property
    def voters(self) -> VoterSet:
        return initial_voters(self.controllers, self.node.controller_listener)


def format_storage(
    node: NodeToFormat,
    options: FormatOptions,
    disk: Disk,
    entropy: Entropy,
    wall_ms: int,
    print_line: LinePrinter,
) -> None:
    """Format every directory that isn't formatted yet, reporting progress through `print_line`.

    Raises StorageError, or OSError if a disk fails.
    """
    plan = _plan(node, options, entropy)
    directories = load_log_directories(disk, [*node.log_dirs, node.metadata_log_dir])
    verify(directories, options.cluster_id, node.node_id)
    _reject_formatted(directories, options, print_line)
    _reject_misplaced_data(directories, disk)
    for directory in directories.empty:
        if not options.restored and disk.exists(f"{directory}/{RESTORING_FILE}"):
            raise StorageError(
                f"A restore into {directory} is incomplete. Run it again, or promote the standby."
            )

    if not directories.empty:
        print_line("All of the log directories are already formatted.")
        return

    print_line(f"Bootstrap metadata: {_bootstrap_text(plan)}")
    taken = list(directories.formatted.values())
    for directory in directories.empty:
        meta = _meta_properties(plan, directory, entropy, taken)
        taken.append(meta)
        _format_directory(plan, directory, meta, disk, wall_ms, print_line)


def check_format_options(node: NodeToFormat, options: FormatOptions, entropy: Entropy) -> None:
    """Validate the options without changing anything. Raises StorageError as `format_storage` would."""
    _plan(node, options, entropy)


def _plan(node: NodeToFormat, options: FormatOptions, entropy: Entropy) -> _Plan:
    if not node.process_roles:
        raise StorageError(
            "The kafka configuration file appears to be for a legacy cluster. Formatting is only supported "
            "for clusters in KRaft mode."
        )

    features = parse_features(options.features)
    controllers = _initial_controllers(node, options, entropy)
    level = initial_metadata_version(options.release_version, features)
    levels = initial_features(level, features, has_dynamic_quorum=not node.has_static_voters)
    records = _bootstrap_records(levels, level, options, entropy)
    return _Plan(
        node, options.cluster_id, records, level, levels[KRAFT_VERSION], controllers, options.restored
    )


def _initial_controllers(
    node: NodeToFormat, options: FormatOptions, entropy: Entropy
) -> dict[int, InitialController]:
    if node.has_static_voters and (options.initial_controllers is not None or options.standalone):
        raise StorageError(
            "You cannot specify controller.quorum.voters and format the node with --initial-controllers or "
            "--standalone. If you want to use dynamic quorum, please remove controller.quorum.voters and "
            "specify controller.quorum.bootstrap.servers instead."
        )

    if options.standalone:
        return _standalone(node, entropy)
    if options.initial_controllers is not None:
        try:
            return parse_initial_controllers(options.initial_controllers)
        except InvalidController as error:
            raise StorageError(str(error)) from error

    is_controller = "controller" in node.process_roles
    if is_controller and not node.has_static_voters and not options.no_initial_controllers:
        raise StorageError(
            "Because controller.quorum.voters is not set on this controller, you must specify one of the "
            "following: --standalone, --initial-controllers, or --no-initial-controllers."
        )
    return {}


def _standalone(node: NodeToFormat, entropy: Entropy) -> dict[int, InitialController]:
    if "controller" not in node.process_roles:
        raise StorageError("You can only use --standalone on a controller.")
    if node.advertised_controller is None:
        raise StorageError("No controller listeners found.")
    host, port = node.advertised_controller
    return {node.node_id: InitialController(node.node_id, host or "localhost", port, entropy.uuid())}


def _bootstrap_records(
    levels: dict[str, int], level: int, options: FormatOptions, entropy: Entropy
) -> tuple[MetadataRecord, ...]:
    """Return the feature level records, with metadata.version first, followed by any credentials."""
    records = [MetadataRecord(record, 0) for record in feature_records(level, levels)]
    if options.add_scram and level < metadata_version.SCRAM:
        needed = metadata_version.NAMES[metadata_version.SCRAM]
        raise StorageError(f"SCRAM is only supported in {metadata_version.FEATURE} {needed} or later.")
    records += [MetadataRecord(scram_record(argument, entropy), 0) for argument in options.add_scram]
    return tuple(records)


def _reject_formatted(found: MetaPropertiesEnsemble, options: FormatOptions, print_line: LinePrinter) -> None:
    if found.formatted and not options.ignore_formatted:
        first = next(iter(found.formatted))
        raise StorageError(
            f"Log directory {first} is already formatted. Use --ignore-formatted to ignore this directory "
            "and format the others."
        )

    for directory in found.failed:
        print_line(f"I/O error trying to read log directory {directory}. Ignoring...")
    if found.failed and not found.empty and not found.formatted:
        raise StorageError("No available log directories to format.")


def _reject_misplaced_data(found: MetaPropertiesEnsemble, disk: Disk) -> None:
    """Refuse to start afresh if the data is under the name that results from reading `log.dirs` as Latin-1.

    Apache Kafka and Ottla 0.1 read it that way, so `año` became `aÃ±o`.
    """
    for directory in found.empty:
        garbled = os.fsencode(directory).decode("latin-1")
        if garbled != directory and load_log_directories(disk, [garbled]).formatted:
            raise StorageError(f"The data of {directory} is in {garbled}. Move it to {directory}.")


def _meta_properties(
    plan: _Plan, directory: str, entropy: Entropy, taken: Sequence[MetaProperties]
) -> MetaProperties:
    """Return the contents of a new `meta.properties`.

    A voter's metadata directory reuses the directory id that is listed for it in the initial voter set.
    """
    own = plan.controllers.get(plan.node.node_id)
    if own is not None and directory == plan.node.metadata_log_dir:
        directory_id = own.directory_id
    else:
        directory_id = new_directory_id(entropy, taken)
    return MetaProperties(cluster_id=plan.cluster_id, node_id=plan.node.node_id, directory_id=directory_id)


def _format_directory(
    plan: _Plan, directory: str, meta: MetaProperties, disk: Disk, wall_ms: int, print_line: LinePrinter
) -> None:
    version_name = metadata_version.NAMES[plan.level]
    print_line(
        f"Formatting {_kind(plan, directory)} {directory} with {metadata_version.FEATURE} {version_name}."
    )

    disk.make_dir(directory)
    disk.replace(f"{directory}/{BOOTSTRAP_FILE}", bootstrap_content(plan.records, wall_ms))
    is_static_voter = plan.node.has_static_voters and "controller" in plan.node.process_roles
    if directory == plan.node.metadata_log_dir and (plan.controllers or (plan.restored and is_static_voter)):
        _write_snapshot(plan, f"{directory}/{METADATA_PARTITION_DIRECTORY}", disk, wall_ms)

    try:
        write_meta_properties(disk, directory, meta, wall_ms)
    except OSError as error:
        raise StorageError(f"Error while writing {META_PROPERTIES_FILE} file {directory}: {error}") from error


def _kind(plan: _Plan, directory: str) -> str:
    if directory != plan.node.metadata_log_dir:
        return "data directory"
    if not plan.controllers:
        return "metadata directory"
    if plan.node.node_id in plan.controllers:
        return "dynamic metadata voter directory"
    return "dynamic metadata directory"


def _write_snapshot(plan: _Plan, directory: str, disk: Disk, wall_ms: int) -> None:
    """Write the first snapshot, which holds a dynamic quorum's voters and any restored metadata."""
    snapshot = RESTORED_SNAPSHOT if plan.restored else BOOTSTRAP_SNAPSHOT
    content = snapshot_content(
        snapshot,
        plan.restored,
        last_contained_log_timestamp_ms=wall_ms,
        now_ms=wall_ms,
        kraft_version=plan.kraft_version,
        voters=plan.voters if plan.controllers else None,
    )
    disk.make_dir(directory)
    disk.replace(f"{directory}/{snapshot_name(snapshot)}", b"".join(content))


def _bootstrap_text(plan: _Plan) -> str:
    """Describe the bootstrap metadata as Kafka does, but with the credentials' secrets hidden."""
    records = ", ".join(
        f"ApiMessageAndVersion({_record_text(record)} at version 0)" for record in plan.records
    )
    return f"BootstrapMetadata(records=[{records}], metadataVersionLevel={plan.level}, source=format command)"


def _record_text(record: MetadataRecord) -> str:
    message = record.message
    if isinstance(message, UserScramCredentialRecord):
        return f"UserScramCredentialRecord(name='{message.name}', mechanism={message.mechanism}, [hidden])"
    assert isinstance(message, FeatureLevelRecord), "bootstrap records are features and credentials"
    return f"FeatureLevelRecord(name='{message.name}', featureLevel={message.feature_level})"
