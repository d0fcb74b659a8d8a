"""Fictional patients. A given seed and number always produce the same person and the same symptoms."""

from datetime import date, timedelta
from random import Random
from typing import Final, NamedTuple

_GIVEN: Final = (
    "Ana",
    "Luis",
    "Marta",
    "Omar",
    "Inés",
    "Wei",
    "Sofía",
    "Jonas",
    "Amara",
    "Pau",
    "Noor",
    "Teo",
    "Elif",
    "Hugo",
)
_FAMILY: Final = (
    "García",
    "Okafor",
    "Núñez",
    "Berg",
    "Chen",
    "Rossi",
    "Haddad",
    "Silva",
    "Novak",
    "Vidal",
    "Kaya",
    "Ortega",
)
_DRUGS: Final = ("amoxicillin", "heparin", "insulin", "omeprazole", "paracetamol")


class Person(NamedTuple):
    name: str
    born: date
    drugs: list[str]
    resting_pulse: int
    trouble: str
    """What goes wrong partway through the stay: "fever", "loose cable", or nothing."""

    def pulse(self, stayed_s: float, noise: Random) -> int | None:
        is_in_trouble = 15 < stayed_s % 90 < 45
        if is_in_trouble and self.trouble == "loose cable":
            return None
        return self.resting_pulse + noise.randint(-3, 3) + 65 * (is_in_trouble and self.trouble == "fever")


def invent(seed: int, admission: str) -> Person:
    dice = Random(f"{seed} {admission}")
    return Person(
        name=f"{dice.choice(_GIVEN)} {dice.choice(_FAMILY)}",
        born=date(1935, 1, 1) + timedelta(days=dice.randrange(25_000)),
        drugs=dice.sample(_DRUGS, 2) + ["snake oil"] * (dice.random() < 0.1),
        resting_pulse=dice.randint(60, 90),
        trouble=dice.choices(["fever", "loose cable", ""], weights=[2, 1, 7])[0],
    )
