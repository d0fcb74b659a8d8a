"""Count records per key with Quix Streams, which uses a repartition topic and a changelog topic."""

import sys
from tempfile import TemporaryDirectory
from typing import Any

from quixstreams import Application, State

PULSES = [("ana", 72), ("luis", 80), ("ana", 75), ("marta", 66), ("ana", 71)]


def main(bootstrap: str) -> None:
    state = TemporaryDirectory()
    app = Application(
        bootstrap,
        consumer_group="counting",
        auto_offset_reset="earliest",
        state_dir=state.name,
        processing_guarantee="exactly-once",
    )
    pulses = app.topic("pulses")
    with app.get_producer() as producer:
        for patient, pulse in PULSES:
            message = pulses.serialize(key="ward", value={"patient": patient, "pulse": pulse})
            producer.produce(pulses.name, message.value, message.key)

    def count(measured: dict[str, Any], seen_before: State) -> None:
        seen_before.set("seen", seen := seen_before.get("seen", 0) + 1)
        counts[measured["patient"]] = seen
        if sum(counts.values()) == len(PULSES):
            app.stop()

    counts: dict[str, int] = {}
    app.dataframe(pulses).group_by("patient").update(count, stateful=True)
    app.run(timeout=60)
    assert counts == {"ana": 3, "luis": 1, "marta": 1}, counts
    sys.stdout.write("done\n")


if __name__ == "__main__":
    main(sys.argv[1])
