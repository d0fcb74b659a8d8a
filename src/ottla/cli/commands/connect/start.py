"""`ottla connect start`: run a worker, with defaults that suit a node run by `ottla start`."""

from pathlib import Path
from typing import Any

import click

from ottla.cli.connect_worker.files import read_properties
from ottla.cli.targets.addresses import BROKERS
from ottla.cli.terminal.options import FILE
from ottla.cli.workflows.service_command import service_options, service_target
from ottla.connect.config.connector_config import CONVERTERS
from ottla.connect.config.worker_config import PLAIN_CONVERTERS, DistributedConfig
from ottla.host.file_modes import DATA_DIRECTORY_MODE
from ottla.host.standard_output import write_or_drop
from ottla.host.windows import require_unix

_FILES = "files"
_JSON_CONVERTER = "org.apache.kafka.connect.json.JsonConverter"
_DEFAULTS = {
    "group.id": "connect-cluster",
    "config.storage.topic": "connect-configs",
    "offset.storage.topic": "connect-offsets",
    "status.storage.topic": "connect-status",
    "config.storage.replication.factor": "-1",
    "offset.storage.replication.factor": "-1",
    "status.storage.replication.factor": "-1",
    "offset.storage.partitions": "1",
    "status.storage.partitions": "1",
    "offset.flush.interval.ms": "1000",
    "allowed.paths": _FILES,
    **PLAIN_CONVERTERS,
}
"""Worker settings to use when no file is given. The topic names come from Kafka's
`connect-distributed.properties`."""


@click.command("start")
@service_options(port=8083)
@click.option(
    "--plugin-path", type=FILE, metavar="DIRECTORY", help="A directory containing your own connectors."
)
def command(**options: Any) -> int:
    """Run a Connect worker.

    FILE is a worker properties file, as used by connect-distributed.sh. Without FILE, the worker uses the
    format of Ottla's client, and lets connectors use the directory ./files.
    """
    require_unix("A Connect worker")
    from ottla.cli.connect_worker.process import run_until_signal  # slow, and only this subcommand needs it

    return run_until_signal(lambda: (_configure(options), []), _announce)


def _configure(options: dict[str, Any]) -> DistributedConfig:
    config = DistributedConfig.from_properties(_properties(options))
    config.settings_files = [Path(name) for name in (options["file"], options["command_config"]) if name]
    if options["file"] is None and config.allowed_paths == [_FILES]:
        Path(_FILES).mkdir(DATA_DIRECTORY_MODE, exist_ok=True)
    return config


def _properties(options: dict[str, Any]) -> dict[str, str]:
    properties = dict(_DEFAULTS) if options["file"] is None else read_properties(options["file"])
    target = service_target(options, properties, {BROKERS: BROKERS.key})
    prefixes = ("", "producer.", "consumer.", "admin.")
    properties |= {prefix + key: text for prefix in prefixes for key, text in target.properties().items()}

    from_options = {
        "bootstrap.servers": target.bootstrap,
        "listeners": None if options["port"] is None else f"http://localhost:{options['port']}",
        "plugin.path": options["plugin_path"],
    }
    properties |= {key: text for key, text in from_options.items() if text is not None}
    overrides = dict(options["overrides"])
    if any(key.startswith(CONVERTERS) and not _is_plain(text) for key, text in overrides.items()):
        # Such an override was written for Kafka's converter, and would do nothing to the plain one.
        for key in PLAIN_CONVERTERS:
            if _is_plain(properties.get(key, "")):
                properties |= {key: _JSON_CONVERTER, f"{key}.schemas.enable": "false"}
    return properties | overrides


def _is_plain(class_name: str) -> bool:
    return class_name.endswith("PlainConverter")


def _announce(url: str) -> None:
    write_or_drop(f"Connect is ready at {url}. Ctrl+C stops it.\n")
