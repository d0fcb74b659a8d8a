"""Tests that PostgreSQL connection failures are classified regardless of the server's language."""

import subprocess
import sys

import psycopg
import pytest

from ottla.connect import ConnectError, Retry
from ottla.connect.connectors.sql.libpq import connection_error

REFUSING = """
import os, socket, sys
listener = socket.create_server(("127.0.0.1", 0))
print(listener.getsockname()[1], flush=True)
fields = bytes(1).join(map(os.fsencode, ["SFATAL", "C" + sys.argv[1], "M" + sys.argv[2], "", ""]))
while True:
    with listener.accept()[0] as client:
        while len(client.recv(1000)) == 8:  # a request for encryption
            client.send(b"N")
        client.send(b"E" + (len(fields) + 4).to_bytes(4) + fields)
"""


@pytest.mark.parametrize(
    ("state", "text", "kind"),
    [
        ("28P01", "la autentificación password falló para el usuario «ana»", ConnectError),
        ("3D000", "no existe la base de datos «lab»", ConnectError),
        ("57P03", "el sistema de base de datos está iniciándose", Retry),
        ("53300", "lo siento, ya tenemos demasiados clientes", Retry),
    ],
)
def test_the_sqlstate_of_a_rejected_connection_decides_whether_a_task_waits(
    state: str, text: str, kind: type
) -> None:
    with subprocess.Popen([sys.executable, "-c", REFUSING, state, text], stdout=subprocess.PIPE) as server:
        assert server.stdout is not None
        try:
            with pytest.raises(psycopg.OperationalError) as caught:
                psycopg.connect(host="127.0.0.1,127.0.0.1", port=int(server.stdout.readline()), user="ana")
            assert type(connection_error(caught.value)) is kind
        finally:
            server.kill()
