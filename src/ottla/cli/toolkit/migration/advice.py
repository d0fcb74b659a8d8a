"""The text for a container that has the variables of Bitnami's image, or of a broker with ZooKeeper."""

import json
import textwrap
from collections.abc import Mapping
from typing import Final

from ottla.cli.toolkit.migration.data import find_data
from ottla.cli.toolkit.migration.settings import (
    SEVERAL_BROKERS,
    TRANSLATED,
    Untranslatable,
    has_equivalent,
    is_secret,
    kraft_settings,
)
from ottla.server.node.configuration.files import variable_name, variable_names

_BITNAMI_PREFIX: Final = "cfg."
"""The start of the setting that a variable KAFKA_CFG_* names in Ottla's image."""
_BITNAMI_CLUSTER_ID: Final = "kraft.cluster.id"
_BITNAMI: Final = "This container has variables of Bitnami's image, KAFKA_CFG_*, which Ottla does not read."
_ZOOKEEPER: Final = (
    "This container is set up for ZooKeeper, which Ottla, like Apache Kafka 4, does not use. "
    "The data of ZooKeeper's cluster is not migrated: the node starts without topics."
)


def migration_advice(environment: Mapping[str, str], mounted: Mapping[str, str]) -> str:
    """Return which variables to remove and to add, or why there is no translation. It has no secret.

    `mounted` has the settings of the user's properties file.
    """
    variables = variable_names(environment)
    own = {key: name for key, name in variables.items() if not key.startswith(_BITNAMI_PREFIX)}
    of_bitnami = {key.removeprefix(_BITNAMI_PREFIX): variables[key] for key in variables if key not in own}
    given = {key: environment[name].strip() for key, name in (own | of_bitnami).items()}
    old = {key: value for key, value in {**mounted, **given}.items() if value}
    has_zookeeper = "zookeeper.connect" in old
    paragraphs = [_BITNAMI] * bool(of_bitnami) + [_ZOOKEEPER] * has_zookeeper
    try:
        new = kraft_settings(old, is_bitnami=bool(of_bitnami))
    except Untranslatable as reason:
        return _wrapped(*paragraphs, f"Ottla can't translate this broker's variables. {reason}")
    data = find_data(_words(old.get("log.dirs") or old.get("log.dir", "")))
    new |= {"log.dirs": ",".join(data.log_dirs)} if data.log_dirs else {}

    kept = {key for key, name in own.items() if new.get(key) == environment[name].strip()}
    changed = {key: value for key, value in new.items() if key not in kept and mounted.get(key) != value}
    added = {variable_name(key): value for key, value in sorted(changed.items()) if not is_secret(key)}
    cluster_id = data.cluster_id or old.get(_BITNAMI_CLUSTER_ID)
    if cluster_id and cluster_id != environment.get("CLUSTER_ID"):
        added = {"CLUSTER_ID": cluster_id, **added}
    lost = [
        name
        for key, name in (own | of_bitnami).items()
        if key not in (*TRANSLATED, _BITNAMI_CLUSTER_ID) and not has_equivalent(key, given[key])
    ]
    removed = [name for key, name in variables.items() if key not in kept]
    notes = [f"Remove these variables: {', '.join(sorted(removed))}"]
    notes += [f"Of these, the following have no equivalent: {', '.join(sorted(lost))}"] * bool(lost)
    for key in filter(is_secret, changed):
        notes.append(f"Give the value of {of_bitnami.get(key) or own[key]} to {variable_name(key)}.")
    if has_zookeeper:
        notes.append(f"The new variables are for a single broker. {SEVERAL_BROKERS}")
    if data.owner is not None:
        notes.append(f'The volume belongs to another user, so give the service `user: "{data.owner}"`.')
    # Bitnami's examples write the environment as a list, and Confluent's as a mapping.
    lines = compose_lines(added, is_list=bool(of_bitnami))
    return f"{_wrapped(*paragraphs, *notes, 'Add these variables to its environment:')}\n\n{lines}"


def compose_lines(variables: Mapping[str, str], *, is_list: bool = False) -> str:
    """Return variables as the lines of a service's `environment` in a compose file."""
    lines = (
        f"- {json.dumps(f'{name}={value}')}" if is_list else f"{name}: {json.dumps(value)}"
        for name, value in variables.items()
    )
    return "\n".join(" " * 6 + line.replace("$", "$$") for line in lines)


def _words(text: str) -> list[str]:
    return [word.strip() for word in text.split(",") if word.strip()]


def _wrapped(*paragraphs: str) -> str:
    return "\n\n".join(textwrap.fill(text, width=110, break_on_hyphens=False) for text in paragraphs)
