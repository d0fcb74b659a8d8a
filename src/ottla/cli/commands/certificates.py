"""`ottla certificates`: create certificates for the nodes and clients of a cluster."""

import sys
from typing import Final

from ottla.ottla_command import ottla_command, with_runnable_commands
from ottla.server.node.certificate_files import create_certificate, create_client_properties
from ottla.server.runtime.loop.clock import Clock

HELP: Final = """\
Create a private key and a certificate for a node or a client. The first call also creates an authority, which
signs all certificates of the directory and which nodes and clients must trust.

usage: ottla certificates DIRECTORY NAME [HOST ...]

  DIRECTORY   gets authority.pem, the certificate to trust (ssl.truststore.location), and authority.key,
              with which anyone can create more certificates: keep it secret
  NAME        gets NAME.pem, the private key and certificate (ssl.keystore.location)
  HOST        a name or IP address at which clients reach the node. Without HOST, the certificate is for a
              client, whose user is CN=NAME. NAME.properties is then the configuration for Kafka's tools
"""


def run(arguments: list[str]) -> int:
    if arguments[:1] in (["-h"], ["--help"]):
        sys.stdout.write(with_runnable_commands(HELP))
        return 0
    if len(arguments) < 2 or any(each.startswith("-") for each in arguments):
        sys.stderr.write(f"ottla certificates: Name a directory and a node or client. {_advice()}\n")
        return 2
    directory, name, *hosts = arguments
    if "/" in name or name == "authority":
        sys.stderr.write(f"ottla certificates: '{name}' can't be the name of a file here. {_advice()}\n")
        return 2
    try:
        created = [create_certificate(directory, name, hosts, Clock().now().wall_ms)]
        if not hosts:
            created.append(create_client_properties(directory, name))
        sys.stdout.write(f"Created {' and '.join(created)}\n")
    except ValueError as error:
        sys.stderr.write(f"ottla certificates: {error} {_advice()}\n")
        return 2
    except OSError as error:
        sys.stderr.write(f"ottla certificates: {error.strerror}: {error.filename}\n")
        return 1
    return 0


def _advice() -> str:
    return f"See {ottla_command('certificates', '--help')}"
