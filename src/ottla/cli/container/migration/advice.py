"""Builds migration advice for a container that is configured for Bitnami's image or for ZooKeeper."""

import json
import os
import re
import textwrap
from collections.abc import Mapping
from glob import glob
from pathlib import Path
from typing import Final

from ottla.cli.container.migration.data import (
    IMAGE_VOLUME,
    cluster_id_in,
    default_log_dir,
    find_orphaned_data,
    has_volume,
    is_read_only,
    new_volume_advice,
    write_access_advice,
)
from ottla.cli.container.migration.settings import (
    SEVERAL_BROKERS,
    TRANSLATED,
    Untranslatable,
    has_equivalent,
    is_secret,
    kraft_settings,
)
from ottla.host.mounts import mount_sources
from ottla.server.node.configuration.files import variable_name, variable_names

GENERATED: Final = b"# The container writes this file at each start.\n"
"""The first line of a generated properties file, which distinguishes it from one that the user wrote."""
_FOREIGN_VARIABLE: Final = re.compile(
    "KAFKA_CFG_.*|KAFKA_ENABLE_KRAFT|ALLOW_PLAINTEXT_LISTENER|KAFKA_ZOOKEEPER_CONNECT|KAFKA_ADVERTISED_HOST_NAME"
)
_BITNAMI_PREFIX: Final = "cfg."
"""The prefix that a setting ends up with when Ottla's image parses a KAFKA_CFG_* variable."""
_BITNAMI_CLUSTER_ID: Final = "kraft.cluster.id"
_CREATE_TOPICS: Final = "create.topics"
_OLD_PROPERTIES_FILES: Final = (
    "/bitnami/kafka/config/server.properties",
    "/opt/bitnami/kafka/config/server.properties",
    "/opt/kafka/config/server.properties",
)
"""Where users mount their settings for Bitnami's and Wurstmeister's images."""
_WURSTMEISTER_LOG_DIR: Final = "/kafka/kafka-logs"
"""Wurstmeister's log directory. The advice may suggest it, but it is never used automatically, because users
also mount scripts at /kafka."""
_BITNAMI: Final = (
    "This container uses variables from Bitnami's image, KAFKA_CFG_*, which Ottla does not read."
)
_OTHER_IMAGE: Final = "This container is set up for another image."
_ZOOKEEPER: Final = (
    "This container is set up for ZooKeeper, which Ottla, like Apache Kafka 4, does not use. Data from the "
    "ZooKeeper-based cluster is not migrated: the node starts without topics."
)


class _OldContainer:
    """The configuration of a container that is set up for another image."""

    def __init__(self, environment: Mapping[str, str], mounted: Mapping[str, str]) -> None:
        self.environment = environment
        names = variable_names(environment)
        bitnami_names = {
            key.removeprefix(_BITNAMI_PREFIX): name
            for key, name in names.items()
            if key.startswith(_BITNAMI_PREFIX)
        }
        self.names = {key: name for key, name in names.items() if not key.startswith(_BITNAMI_PREFIX)}
        """The variable that supplies each setting. KAFKA_CFG_* takes precedence over KAFKA_*."""
        self.names |= bitnami_names
        given = {key: environment[name].strip() for key, name in self.names.items()}
        self.settings = {key: value for key, value in {**mounted, **given}.items() if value}
        self.is_bitnami = bool(bitnami_names)
        self.has_zookeeper = "zookeeper.connect" in self.settings

    def translate(self) -> dict[str, str]:
        """Translate the settings for Ottla's image, raising Untranslatable if that can't be done safely."""
        if self.environment.get("HOSTNAME_COMMAND"):
            raise Untranslatable(
                "Ottla does not run HOSTNAME_COMMAND. Remove it, and put the host name that clients use "
                "into KAFKA_ADVERTISED_LISTENERS."
            )

        new = kraft_settings(self.settings, is_bitnami=self.is_bitnami)
        # If every broker in a cluster followed the advice, each would form a separate cluster.
        if self.has_zookeeper and int(new["node.id"]) > 1:
            key = "node.id" if "node.id" in self.settings else "broker.id"
            raise Untranslatable(
                f"It seems to be one of several brokers, because its id is above 1. {SEVERAL_BROKERS} "
                f"If it is the only broker, set {self.names.get(key, key)} to 1."
            )
        return new

    def log_dirs(self) -> list[str]:
        """Return the log directories to use.

        These are the configured directories if they hold data or are on a volume. Otherwise, the default
        directory is used.
        """
        text = self.settings.get("log.dirs") or self.settings.get("log.dir", "")
        own = [path.strip() for path in text.split(",") if path.strip()]
        if cluster_id_in(_with_metadata_dir(own, self.settings)) or any(map(has_volume, own)):
            return own

        is_usable = has_volume(_WURSTMEISTER_LOG_DIR) and not is_read_only(_WURSTMEISTER_LOG_DIR)
        return [default_log_dir() or (_WURSTMEISTER_LOG_DIR if is_usable else IMAGE_VOLUME)]

    def valid_variables(self, new: Mapping[str, str]) -> dict[str, str]:
        """Return the existing variables that already match the new settings, keyed by setting."""
        variables = variable_names(self.environment).items()
        return {key: name for key, name in variables if new.get(key) == self.environment[name].strip()}

    def variables_without_equivalent(self) -> list[str]:
        replaced = (*TRANSLATED, _BITNAMI_CLUSTER_ID, _CREATE_TOPICS)
        return sorted(
            name
            for key, name in self.names.items()
            if key not in replaced and not has_equivalent(key, self.environment[name].strip())
        )


def foreign_variables(environment: Mapping[str, str]) -> list[str]:
    """Return the variables that indicate a container was set up for Bitnami's image or ZooKeeper."""
    return sorted(name for name, value in environment.items() if value and _FOREIGN_VARIABLE.fullmatch(name))


def renaming_advice(environment: Mapping[str, str]) -> str | None:
    """Return advice to rename any KAFKA_CFG_X variable that has no matching KAFKA_X.

    The setting would otherwise fall back to its default, which could delete records.
    """
    new_names = {name: name.replace("KAFKA_CFG_", "KAFKA_") for name in foreign_variables(environment)}
    if lines := [f"  {old} -> {new}" for old, new in new_names.items() if not environment.get(new)]:
        return "\n".join([_BITNAMI, "Rename or remove them:", *lines])
    return None


def old_properties_file() -> str | None:
    """Return the path of a user's properties file that Ottla won't read, or None if there isn't one."""
    for path in filter(os.path.isfile, _OLD_PROPERTIES_FILES):
        is_generated = os.access(path, os.R_OK) and Path(path).read_bytes().startswith(GENERATED)
        if not is_generated or Path(path) in mount_sources():  # the user may have mounted an edited copy
            return path
    return None


def migration_advice(environment: Mapping[str, str], mounted: Mapping[str, str]) -> str:
    """Explain which variables to remove and add, or why they can't be translated.

    The advice never includes secrets. `mounted` holds the settings from the user's properties file.
    """
    old = _OldContainer(environment, mounted)
    causes = []
    if old.is_bitnami:
        causes.append(_BITNAMI)
    if old.has_zookeeper:
        causes.append(_ZOOKEEPER)
    causes = causes or [_OTHER_IMAGE]

    try:
        new = old.translate()
    except Untranslatable as reason:
        return _wrapped(*causes, f"Ottla can't translate this broker's variables. {reason}")

    log_dirs = old.log_dirs()
    new["log.dirs"] = ",".join(log_dirs)
    directories = _with_metadata_dir(log_dirs, new)

    valid = old.valid_variables(new)
    missing = {key: value for key, value in new.items() if key not in valid and mounted.get(key) != value}
    added = {variable_name(key): value for key, value in sorted(missing.items()) if not is_secret(key)}

    cluster_id = cluster_id_in(directories) or old.settings.get(_BITNAMI_CLUSTER_ID)
    if cluster_id and cluster_id != environment.get("CLUSTER_ID"):
        added["CLUSTER_ID"] = cluster_id

    removed = {*variable_names(environment).values(), *foreign_variables(environment)} - set(valid.values())
    steps = [f"Remove these variables: {', '.join(sorted(removed))}"]
    if lost := old.variables_without_equivalent():
        steps.append(f"Of these, the following have no equivalent: {', '.join(lost)}")
    if name := old.names.get(_CREATE_TOPICS):
        steps.append(
            f"Instead of {name}, list your topics in a YAML file, and add a service that applies it. See the "
            "compose file in docs/operations/image.md#a-development-stack."
        )
    secrets = filter(is_secret, missing)
    steps.extend(f"Move the value of {old.names[key]} to {variable_name(key)}." for key in secrets)
    if old.has_zookeeper:
        steps.append(f"The new variables are for a single broker. {SEVERAL_BROKERS}")
    steps.extend(new_volume_advice(directories) or write_access_advice(directories))
    return f"{_wrapped(*causes, *steps)}\n\n{compose_lines(added)}"


def unused_data_advice(log_dir: str | None, settings: Mapping[str, str]) -> str | None:
    """Explain how to use an existing KRaft cluster's data, if the node would ignore it and start empty.

    `log_dir` is the default log directory, or None if none of the usual directories holds data or is on a
    volume.
    """
    for directory in find_orphaned_data([log_dir]) if log_dir else sorted(glob(f"{_WURSTMEISTER_LOG_DIR}*")):
        if cluster_id := cluster_id_in(_with_metadata_dir([directory], settings)):
            cause = (
                f"{directory} contains a cluster's data, but without KAFKA_LOG_DIRS the node would start "
                "empty."
            )
            added = {"KAFKA_LOG_DIRS": directory, "CLUSTER_ID": cluster_id}
            return f"{_wrapped(cause, *write_access_advice([directory]))}\n\n{compose_lines(added)}"
    return None


def compose_lines(variables: Mapping[str, str]) -> str:
    """Format variables for pasting into a compose file's `environment`, as both a mapping and a list."""
    escaped = {name: value.replace("$", "$$") for name, value in variables.items()}
    mapping = "\n".join(f"      {name}: {json.dumps(value)}" for name, value in escaped.items())
    items = "\n".join(f"      - {json.dumps(f'{name}={value}')}" for name, value in escaped.items())
    return (
        "To copy the lines below, show them with `docker compose logs --no-log-prefix`.\n"
        f"Set these variables in the service's environment:\n\n{mapping}\n\n"
        f"If that environment is a list, paste these lines instead:\n\n{items}"
    )


def _with_metadata_dir(log_dirs: list[str], settings: Mapping[str, str]) -> list[str]:
    metadata_dir = settings.get("metadata.log.dir")
    return [*log_dirs, metadata_dir] if metadata_dir else log_dirs


def _wrapped(*paragraphs: str) -> str:
    return "\n\n".join(textwrap.fill(text, width=110, break_on_hyphens=False) for text in paragraphs)
