"""Write and read one record over TLS, as a user. Prints the value that was read.

Arguments: library, address, file with the certificate authority, mechanism, user, password or token, topic.
"""

import asyncio
import ssl
import sys
import time
from typing import Any, NamedTuple


class Login(NamedTuple):
    """The arguments of the program."""

    address: str
    authority: str
    mechanism: str
    user: str
    secret: str
    topic: str


def confluent_kafka(login: Login) -> bytes | None:
    from confluent_kafka import Consumer, Producer

    settings: dict[str, Any] = {
        "bootstrap.servers": login.address,
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": login.authority,
        "sasl.mechanism": login.mechanism,
    }
    if login.mechanism == "OAUTHBEARER":
        settings["oauth_cb"] = lambda config: (login.secret, time.time() + 600)
    else:
        settings |= {"sasl.username": login.user, "sasl.password": login.secret}
    producer = Producer(settings)
    producer.produce(login.topic, b"secret")
    assert producer.flush(30) == 0
    consumer = Consumer({**settings, "group.id": login.topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([login.topic])
    message = consumer.poll(30)
    consumer.close()
    assert message is not None
    return message.value()


def kafka_python(login: Login) -> bytes:
    from kafka import KafkaConsumer, KafkaProducer
    from kafka.net.sasl.oauth import AbstractTokenProvider

    class Tokens(AbstractTokenProvider):  # type: ignore[misc]
        def token(self) -> str:
            return login.secret

    settings: dict[str, Any] = {
        "bootstrap_servers": login.address,
        "security_protocol": "SASL_SSL",
        "ssl_cafile": login.authority,
        "sasl_mechanism": login.mechanism,
    }
    if login.mechanism == "OAUTHBEARER":
        settings["sasl_oauth_token_provider"] = Tokens()
    else:
        settings |= {"sasl_plain_username": login.user, "sasl_plain_password": login.secret}
    producer = KafkaProducer(**settings)
    producer.send(login.topic, b"secret").get(30)
    producer.close()
    consumer = KafkaConsumer(login.topic, auto_offset_reset="earliest", **settings)
    value: bytes = next(consumer).value
    consumer.close()
    return value


def aiokafka(login: Login) -> bytes:
    return asyncio.run(_with_aiokafka(login))


async def _with_aiokafka(login: Login) -> bytes:
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
    from aiokafka.abc import AbstractTokenProvider

    class Tokens(AbstractTokenProvider):  # type: ignore[misc]
        async def token(self) -> str:
            return login.secret

    settings: dict[str, Any] = {
        "bootstrap_servers": login.address,
        "security_protocol": "SASL_SSL",
        "ssl_context": ssl.create_default_context(cafile=login.authority),
        "sasl_mechanism": login.mechanism,
    }
    if login.mechanism == "OAUTHBEARER":
        settings["sasl_oauth_token_provider"] = Tokens()
    else:
        settings |= {"sasl_plain_username": login.user, "sasl_plain_password": login.secret}
    async with AIOKafkaProducer(**settings) as producer:
        await producer.send_and_wait(login.topic, b"secret")
    async with AIOKafkaConsumer(login.topic, auto_offset_reset="earliest", **settings) as consumer:
        value: bytes = (await consumer.getone()).value
    return value


if __name__ == "__main__":
    library, *arguments = sys.argv[1:]
    value = globals()[library](Login(*arguments))
    sys.stdout.write(value.decode() + "\n")
