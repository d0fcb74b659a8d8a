import asyncio
import socket
from contextlib import closing
from pathlib import Path

from hospital.world.analyser import run_analyser

ORDER = b"\x0bMSH|^~\\&|||||||ORM^O01|1\rPID|||P-1\rOBR|1|A-1\r\x1c\r"


def test_an_acknowledged_order_survives_a_restart(tmp_path: Path) -> None:
    async def first_result(results: socket.socket) -> bytes:
        with socket.create_server(("127.0.0.1", 0)) as free:
            orders = free.getsockname()
        arguments = orders, results.getsockname(), str(tmp_path / "samples.db")
        analyser = asyncio.create_task(run_analyser(*arguments))
        while True:
            try:
                reader, writer = await asyncio.open_connection(*orders)
                break
            except OSError:
                await asyncio.sleep(0.01)
        with closing(writer):
            writer.write(ORDER)
            assert b"MSA|AA" in await reader.readuntil(b"\x1c")
        analyser.cancel()
        await asyncio.wait([analyser])

        analyser = asyncio.create_task(run_analyser(*arguments))
        loop = asyncio.get_running_loop()
        with (await loop.sock_accept(results))[0] as connection:
            return await loop.sock_recv(connection, 1000)

    with socket.create_server(("127.0.0.1", 0)) as results:
        results.setblocking(False)
        assert b"OBR|1|A-1" in asyncio.run(asyncio.wait_for(first_result(results), 30))
