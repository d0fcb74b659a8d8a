"""Tests that queries are protected in the same way as their tables' topics."""

import asyncio
from collections.abc import Iterator
from typing import Any
from uuid import uuid4

import pytest

from ottla.client import Admin, Producer
from ottla.protocol.authorization import Operation
from ottla.streams import App, QueryFailed, Table, Topic
from ottla.streams.settings import UnusableSetting
from tests.client.running import run
from tests.support.http_calls import call
from tests.support.logins import WithLogins, broker_with_logins
from tests.support.oracle.ports import free_ports

pytestmark = pytest.mark.integration
BEATS = Topic("beats", key=str, value=int)
PATIENTS = "ana", "luis", "eva", "juan", "rosa"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[WithLogins]:
    async def send() -> None:
        async with (
            Admin(bootstrap_servers=found.open) as admin,
            Producer(bootstrap_servers=found.open) as producer,
        ):
            await admin.create_topic(BEATS.name, 2)
            for patient in PATIENTS:
                await producer.send(BEATS, 1, key=patient)

    with broker_with_logins(tmp_path_factory.mktemp("logins")) as found:
        run(send)
        yield found


def counter(id_: str, **settings: Any) -> tuple[App, Table[str, int]]:
    app = App(id_, **settings)
    return app, app.stream(BEATS).group_by_key().count("totals")


async def wait_for_counts(app: App, totals: Table[str, int]) -> None:
    for patient in PATIENTS:
        while await app.get(totals, patient) != 1:
            await asyncio.sleep(0.05)


def test_querying_requires_a_kafka_password_and_read_permission_on_the_changelog(cluster: WithLogins) -> None:
    id_, ports = uuid4().hex, free_ports(2)
    cluster.allow("ana", Operation.READ, f"{id_}-totals-changelog")
    cluster.allow("ben", Operation.DESCRIBE, f"{id_}-totals-changelog")

    async def work() -> None:
        first, second = (
            counter(id_, application_server=f"localhost:{port}", **cluster.settings()) for port in ports
        )
        async with first[0], second[0]:
            await wait_for_counts(*counter(id_, **cluster.settings()))
            for user, status in {"ana:secret": 200, "ben:secret": 403, "ana:wrong": 401, None: 401}.items():
                answer = await asyncio.to_thread(call, f"http://localhost:{ports[0]}/totals/eva", user=user)
                assert answer.status == status

    run(work)


def test_passwords_require_tls_except_on_localhost(cluster: WithLogins) -> None:
    id_, server = uuid4().hex, f"0.0.0.0:{free_ports(1)[0]}"
    settings = cluster.settings() | {"ssl_endpoint_identification_algorithm": ""}
    with pytest.raises(UnusableSetting, match="Set application_server_keystore_location"):
        counter(uuid4().hex, application_server=server, **settings)[0].run()

    async def work() -> None:
        keystore = {"application_server_keystore_location": str(cluster.certificates.server)}
        async with counter(id_, application_server=server, **keystore, **settings)[0]:
            await wait_for_counts(*counter(id_, **settings))

    run(work)


def test_a_cluster_certificate_alone_does_not_grant_query_access(cluster: WithLogins) -> None:
    id_, files = uuid4().hex, cluster.certificates
    settings = {
        "bootstrap_servers": cluster.tls,
        "security_protocol": "SSL",
        "ssl_truststore_location": str(files.authority),
        "ssl_keystore_location": str(files.server),
    }

    async def work() -> None:
        async with counter(id_, application_server=f"127.0.0.1:{free_ports(1)[0]}", **settings)[0]:
            await wait_for_counts(*counter(id_, **settings))
            other, totals = counter(id_, application_server_keystore_location=str(files.client), **settings)
            with pytest.raises(QueryFailed, match="CN=client is not authorized"):
                await other.get(totals, "ana")

    run(work)
