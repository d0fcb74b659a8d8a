"""`ottla certificates`: create TLS certificates for nodes and clients."""

import click

from ottla.cli.toolkit.options import FILE
from ottla.server.node.security.certificate_files import create_certificate, create_client_properties
from ottla.server.runtime.loop.clock import Clock


@click.command()
@click.argument("directory", type=FILE)
@click.argument("name")
@click.argument("hosts", nargs=-1)
@click.option("--days", type=click.IntRange(1, 3_650), help="How long it is valid.  [default: ten years]")
def command(directory: str, name: str, hosts: tuple[str, ...], days: int | None) -> None:
    """Create DIRECTORY/NAME.pem, a private key with its certificate (ssl.keystore.location).

    HOSTS are the names or IP addresses at which clients reach a node. Without HOSTS, the certificate is for a
    client whose user is CN=NAME, and NAME.properties is its configuration for Kafka's tools.

    The first call also creates a certificate authority. Nodes and clients must trust authority.pem
    (ssl.truststore.location). Keep authority.key secret: it can sign more certificates.
    """
    if "/" in name or name == "authority":
        raise click.UsageError(f"'{name}' can't be the name of a file here.")
    try:
        created = [create_certificate(directory, name, list(hosts), Clock().now().wall_ms, days)]
        if not hosts:
            created.append(create_client_properties(directory, name))
    except ValueError as error:
        raise click.UsageError(str(error)) from None
    except OSError as error:
        raise click.ClickException(f"{error.strerror}: {error.filename}") from None
    print(f"Created {' and '.join(created)}")
