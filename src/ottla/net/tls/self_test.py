"""Checks that nodes with the same settings can connect to each other (`SslFactory.SslEngineValidator`)."""

import ssl

from ottla.net.tls.contexts import client_context
from ottla.net.tls.settings import TlsError, TlsSettings


def check_nodes_can_connect(server: ssl.SSLContext, settings: TlsSettings) -> None:
    """Perform a handshake in memory, without verifying the host name. Raises TlsError."""
    client = client_context(settings._replace(endpoint_identification_algorithm=""))
    to_server = ssl.MemoryBIO()
    to_client = ssl.MemoryBIO()
    ends = [client.wrap_bio(to_client, to_server), server.wrap_bio(to_server, to_client, server_side=True)]

    while ends:
        end = ends.pop(0)
        try:
            end.do_handshake()
        except ssl.SSLWantReadError:
            ends.append(end)
        except ssl.SSLError as error:
            reason = getattr(error, "verify_message", None) or error.reason
            raise TlsError(
                f"Nodes with these certificates can't connect to each other: {reason}. "
                f"Check {' and '.join(settings.files)}."
            ) from None
