"""A pure-Python MQTT broker, so that the demo needs nothing else. The compose file uses Mosquitto."""

import asyncio
import sys

from amqtt.broker import Broker


async def main(port: str) -> None:
    anyone = {"amqtt.plugins.authentication.AnonymousAuthPlugin": {"allow_anonymous": True}}
    await Broker(
        {"listeners": {"default": {"type": "tcp", "bind": f"127.0.0.1:{port}"}}, "plugins": anyone}
    ).start()
    await asyncio.Event().wait()


asyncio.run(main(sys.argv[1]))
