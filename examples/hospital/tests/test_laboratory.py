import pytest

from hospital import events
from hospital.events import Admitted, LabResult
from hospital.services.laboratory import hl7_orders, hl7_results, main, result_of, results_of
from ottla.testing import Kafka

ORDER = {"segment": "OBR", "placer_order": {"id": "A-1"}}
PH = {"segment": "OBX", "observation": {"code": "pH"}, "value": "7.4"}
GLUCOSE = {
    "segment": "OBX",
    "observation": {"code": "2345-7", "text": "Glucose"},
    "value": "150",
    "units": {"code": "mg/dL"},
    "flags": ["H"],
}


def test_an_admission_becomes_an_order(cluster: Kafka) -> None:
    cluster.produce(events.admissions, Admitted("A-1", "P-1", "A1"), key="A1")
    with cluster.running(main()):
        [order] = cluster.read(hl7_orders, 1)
    assert [segment["segment"] for segment in order.value["segments"]] == ["MSH", "PID", "OBR"]


def test_a_message_with_two_tests_becomes_two_results(cluster: Kafka) -> None:
    cluster.produce(hl7_results, {"segments": [ORDER, GLUCOSE, PH]})
    with cluster.running(main()):
        results = cluster.read(events.lab_results, 2)
    assert [result.value for result in results] == [
        LabResult("A-1", "Glucose", "150 mg/dL", is_abnormal=True),
        LabResult("A-1", "pH", "7.4", is_abnormal=False),
    ]


def test_each_lab_test_belongs_to_the_preceding_order() -> None:
    segments = [ORDER, PH, {**ORDER, "placer_order": {"id": "A-2"}}, PH]
    assert [result.admission for result in results_of({"segments": segments})] == ["A-1", "A-2"]


def test_a_lab_test_is_never_attached_to_an_order_for_another_patient() -> None:
    with pytest.raises(ValueError, match="no order"):
        results_of({"segments": [ORDER, PH, {"segment": "PID"}, PH]})


@pytest.mark.parametrize(
    ("fields", "text"),
    [
        ({"value": "0"}, "0"),
        ({"value": ">", "value_parts": {"2": "9"}}, "> 9"),
        ({"value": "a", "value_repetitions": ["b"]}, "a, b"),
        ({"value": "a", "value_repetitions": ["<"], "value_repetitions_parts": [{"2": "5"}]}, "a, < 5"),
    ],
)
def test_no_part_of_a_value_is_lost(fields: dict[str, object], text: str) -> None:
    assert result_of("A-1", {**PH, **fields}).value == text


def test_a_withdrawn_result_is_marked_as_withdrawn() -> None:
    assert result_of("A-1", {**PH, "status": "W"}).value == "7.4 is withdrawn"
