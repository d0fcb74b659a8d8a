"""`ottla container`: run a node from KAFKA_* variables, like Apache Kafka's image."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import click

from ottla.cli.container.errors import CannotSetUp
from ottla.cli.container.properties import PropertiesFiles, as_variables, configure
from ottla.cli.container.storage import prepare_storage
from ottla.cli.targets.container_node import config_path
from ottla.config.config_exception import ConfigException
from ottla.host.signals import dump_stacks_on_sigquit
from ottla.server.node.first_start.lone_controller import MissingControllerListener

_CLUSTER_ID = "5L6g3nShT-eMCtK--X86sw"
_ASSIGNMENT = re.compile(r"[A-Za-z_][A-Za-z0-9_]*=")


@click.command()
@click.argument("assignments", nargs=-1, metavar="[VARIABLE=VALUE]...")
@click.option(
    "--defaults",
    type=Path,
    default="/etc/kafka/docker/server.properties",
    help="Properties to use unless process.roles is set.",
)
@click.option(
    "--mounted",
    type=Path,
    default="/mnt/shared/config/server.properties",
    help="The user-supplied properties file.",
)
@click.option("--config", type=Path, default=config_path, help="The file to write.")
@click.option("--only-configure", is_flag=True, help="Write the file and exit.")
def command(assignments: tuple[str, ...], only_configure: bool, **paths: Path) -> int:
    """Write server.properties from the environment, format the log directories, and run the node.

    VARIABLE=VALUE sets an environment variable. KAFKA_PROCESS_ROLES maps to process.roles, and so on. Set
    OTTLA_RESTORE_URL, OTTLA_RESTORE_AT and OTTLA_RESTORE_BROKERS to start a new cluster from a backup. Set
    OTTLA_RESTORE_FOLLOW=true instead of OTTLA_RESTORE_AT to run a standby.
    """
    if invalid := [word for word in assignments if not _ASSIGNMENT.match(word)]:
        raise click.UsageError(f"'{invalid[0]}' is not VARIABLE=VALUE.")

    files = PropertiesFiles(**paths)
    try:
        environment = _environment(dict(word.split("=", 1) for word in assignments))
        click.echo("===> Configuring ...")
        configure(files, environment)
        if not only_configure:
            click.echo("===> Launching ... ")
            _launch(files.config, environment)
    except CannotSetUp as reason:
        click.echo(str(reason))
    except MissingControllerListener as error:
        click.echo(f"{error}\n\n{as_variables(error.settings)}")
    except ConfigException as error:
        click.echo(f"{error.sentence}\nCorrect the KAFKA_* variables, or the file at {files.mounted}.")
    except OSError as error:
        click.echo(f"{error}\nCheck the mount of that path, and its permissions for the container's user.")
    else:
        return 0
    return 1


def _environment(assignments: dict[str, str]) -> dict[str, str]:
    """Return the environment that the node will run with."""
    environment = {**os.environ, **assignments}
    if assignments:
        click.echo("===> Overriding env params with args ...")

    click.echo("===> User")
    # Look up `id` on the PATH, since its location depends on the image.
    subprocess.run(["id"], check=False)  # noqa: S607

    click.echo("===> Setting default values of environment variables if not already set.")
    if not environment.get("CLUSTER_ID"):
        click.echo(f'CLUSTER_ID not set. Setting it to default value: "{_CLUSTER_ID}"')
        environment["CLUSTER_ID"] = _CLUSTER_ID
    return environment


def _launch(properties: Path, environment: dict[str, str]) -> None:
    """Format the log directories if needed, then replace this process with the node or its standby."""
    click.echo(f"===> Using provided cluster id {environment['CLUSTER_ID']} ...")
    dump_stacks_on_sigquit()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))  # PID 1 ignores signals that have no handler
    command = [sys.executable, "-m", "ottla", *prepare_storage(properties, environment)]
    os.execve(sys.executable, command, environment)  # noqa: S606  # our own interpreter
