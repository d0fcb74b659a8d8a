import random

from hospital import events
from hospital.events import OutOfStock, Prescribed
from hospital.services.pharmacy import main
from ottla.testing import Kafka


def test_an_unknown_drug_is_refused_without_blocking_other_prescriptions(cluster: Kafka) -> None:
    random.seed(0)
    cluster.produce(
        events.prescriptions,
        Prescribed("1", "A-1", "snake oil"),
        Prescribed("2", "A-1", "insulin"),
        key="A-1",
    )
    with cluster.running(main("north")):
        [refusal, dispensed] = cluster.read(events.dispensed, 2, timeout_ms=60_000)
        [dead] = cluster.read("pharmacy-dead-letters", 1)
    assert refusal.value == OutOfStock("1", "A-1", "snake oil")
    assert dispensed.value.drug == "insulin"
    assert events.prescriptions.value.deserialize(dead.value).drug == "snake oil"
