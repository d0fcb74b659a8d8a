from hospital import events
from hospital.events import Admitted, Bill, Discharged
from hospital.services.billing import main
from ottla.testing import Kafka


def test_each_admission_is_billed_once_despite_a_restart_and_a_malformed_record(cluster: Kafka) -> None:
    cluster.produce("admissions", b"broken", key=b"B1")
    for count in (1, 2):
        cluster.produce(
            events.admissions, Admitted(f"A-{count}", "P-1", "B1"), Discharged(f"A-{count}", "B1"), key="B1"
        )
        with cluster.running(main()):
            cluster.read(events.bills, count, timeout_ms=60_000)
    bills = sorted((record.value for record in cluster.read(events.bills)), key=lambda bill: bill.admission)
    assert bills == [Bill("A-1", 31_000), Bill("A-2", 31_000)]
