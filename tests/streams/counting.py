"""An application that counts records per key, for tests to kill.

Arguments: address, id, input topic, and optionally a directory for the state and a `group_instance_id`.
"""

import logging
import sys

from ottla.streams import App, Topic


def counting(
    bootstrap: str, id_: str, source: str, state_dir: str = "", instance_id: str | None = None
) -> tuple[App, Topic[str, int]]:
    app = App(
        id_,
        bootstrap_servers=bootstrap,
        state_store="lmdb" if state_dir else "memory",
        state_dir=state_dir or None,
        group_instance_id=instance_id,
    )
    counts = Topic(f"{id_}-counts", key=str, value=int)
    beats = app.stream(Topic(source, value=str))
    beats.group_by(str, key=str).count("beats").to(counts)
    return app, counts


if __name__ == "__main__":
    logging.basicConfig(level="INFO", format="%(asctime)s %(process)d %(message)s")
    counting(*sys.argv[1:])[0].run()
