"""The connectors for HTTP and FHIR beside `aiohttp`, with one small resource in each request."""

import asyncio
import json
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from http.client import HTTPConnection

from aiohttp import ClientSession
from tests.connect.connectors.fhir.small_server import SmallServer
from tests.connect.connectors.http.peers import Reply
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until

from bench.cases.beside_library import OURS, TOPIC, produce, rates, running_worker, worker_cpu_s
from bench.cases.case import Case, case
from bench.contenders import Contender
from bench.figures import Figures
from ottla.client.blocking import Consumer

_REQUESTS = 10_000
_SENDERS = 8
_PATIENT = {"resourceType": "Patient", "id": "7", "name": [{"family": "Doe", "given": ["Jane"]}]}
_BODY = json.dumps(_PATIENT).encode()
_JSON = {"value_converter": "JsonConverter", "value_converter_schemas_enable": "false"}
_PLAIN_SERVER = """
import sys
from aiohttp import web
async def handle(request):
    await request.json()
    return web.Response()
app = web.Application()
app.router.add_post("/", handle)
web.run_app(app, host="127.0.0.1", port=int(sys.argv[1]), access_log=None)
"""


def _post(port: int, count: int) -> None:
    def post(_: int) -> None:
        with closing(HTTPConnection("127.0.0.1", port)) as connection:
            for _ in range(count // _SENDERS):
                connection.request("POST", "/", _BODY)
                response = connection.getresponse()
                assert (response.status, response.read()) == (200, b"")

    with ThreadPoolExecutor(_SENDERS) as threads:
        list(threads.map(post, range(_SENDERS)))


def _client_cpu_s(method: str, url: str, count: int) -> float:
    """Return the time of this thread, because others run the server."""

    async def call() -> None:
        async with ClientSession() as session:
            for _ in range(count):
                async with session.request(
                    method, url, json=_PATIENT if method == "PUT" else None
                ) as response:
                    json.loads(await response.read() or "null")

    before_s = time.thread_time()
    asyncio.run(call())
    return time.thread_time() - before_s


@case("webhook source", OURS)
def webhook(contender: Contender) -> Figures:
    (port, plain_port), count = free_ports(2), int(_REQUESTS * contender.scale)
    with running_worker(contender) as worker:
        worker.put("source", "WebhookSource", topic=TOPIC, port=port, **_JSON)
        worker.expect(lambda: [each["state"] for each in worker.tasks("source")], equals=["RUNNING"])
        connector_s = worker_cpu_s(worker, lambda: _post(port, count))
    command = [sys.executable, "-u", "-c", _PLAIN_SERVER, str(plain_port)]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as server:
        try:
            assert server.stdout is not None
            server.stdout.readline()
            cpu_s: Callable[[], float] = partial(time.clock_gettime, ~server.pid << 3 | 2)
            before_s = cpu_s()
            _post(plain_port, count)
            return rates(count, connector_s=connector_s, library_s=cpu_s() - before_s)
        finally:
            server.kill()


def _sink(contender: Contender, connector: str, url_key: str) -> Figures:
    count = int(_REQUESTS * contender.scale)
    with running_worker(contender) as worker, SmallServer() as server:

        def deliver(number: int) -> None:
            server.calls.clear()
            produce(worker, [_BODY] * number)
            wait_until(
                lambda: sum(each.method != "GET" for each in server.calls), equals=number, timeout_s=600
            )

        server.answer = lambda call: server.respond(call) if call.method == "GET" else Reply()
        worker.put("sink", connector, topics=TOPIC, **{url_key: server.url}, **_JSON)
        deliver(1)
        connector_s = worker_cpu_s(worker, lambda: deliver(count))
        return rates(count, connector_s=connector_s, library_s=_client_cpu_s("PUT", server.url, count))


@case("FHIR source", OURS)
def fhir_source(contender: Contender) -> Figures:
    count = int(2 * _REQUESTS * contender.scale)
    with running_worker(contender) as worker, SmallServer() as server:

        def read() -> None:
            server.now_s += 1_000
            with Consumer(
                TOPIC, bootstrap_servers=worker.bootstrap, auto_offset_reset="earliest"
            ) as consumer:
                next(record for record in consumer if record.offset == count - 1)

        for number in range(count):
            server.put(number, 1_000 + number / 1000, name=_PATIENT["name"])
        keys = {"fhir_url": server.url, "resource_types": "Patient", "poll_interval_ms": 500}
        worker.put("source", "FhirSource", topic=TOPIC, **keys, **_JSON)
        worker.expect(lambda: server.calls)
        connector_s = worker_cpu_s(worker, read)
        library_s = _client_cpu_s("GET", f"{server.url}/Patient?_count=100", count // 100)
        return rates(count, connector_s=connector_s, library_s=library_s)


CASES = [
    webhook,
    Case("HTTP sink", partial(_sink, connector="HttpSinkConnector", url_key="http_api_url"), OURS),
    fhir_source,
    Case("FHIR sink", partial(_sink, connector="FhirSink", url_key="fhir_url"), OURS),
]
