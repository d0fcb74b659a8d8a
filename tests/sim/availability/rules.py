"""Patches that remove the rules for availability. Without them, a case shows what Apache Kafka would do."""

from tests.sim.planted.planting import Plant, all_of


def without_rules() -> Plant:
    return all_of()
