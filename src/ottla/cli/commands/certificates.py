"""`ottla certificates`: create TLS certificates for nodes and clients."""

import click

from ottla.cli.terminal.options import FILE
from ottla.server.node.security.certificate_files import create_certificate, create_client_properties
from ottla.server.runtime.loop.clock import Clock


@click.command()
@click.argument("directory", type=FILE)
@click.argument("name")
@click.argument("hosts", nargs=-1)
@click.option(
    "--days", type=click.IntRange(1, 3_650), help="How long the certificate is valid.  [default: ten years]"
)
def command(directory: str, name: str, hosts: tuple[str, ...], days: int | None) -> None:
    """Create DIRECTORY/NAME.pem, containing a private key and its certificate (ssl.keystore.location).

    HOSTS are the names or IP addresses that clients use to reach a node. Without HOSTS, the certificate is
    for a client that authenticates as CN=NAME, and NAME.properties configures Kafka's tools to use it.

    The first run also creates a certificate authority. Nodes and clients must trust authority.pem
    (ssl.truststore.location). Keep authority.key secret: it can sign more certificates.
    """
    if "/" in name or name == "authority":
        raise click.UsageError(f"'{name}' can't be used as a file name here.")

    try:
        created = [create_certificate(directory, name, list(hosts), Clock().now().wall_ms, days)]
        if not hosts:
            created.append(create_client_properties(directory, name))
    except ValueError as error:
        raise click.UsageError(str(error)) from None
    except OSError as error:
        raise click.ClickException(f"{error.strerror}: {error.filename}") from None

    print(f"Created {' and '.join(created)}")
