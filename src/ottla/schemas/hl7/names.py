"""JSON names for the fields of common segments and the components of common types (HL7 2.5.1).

Each string lists the names in order. A suffix such as `:CX` gives the type, `*` marks a list, and `-` stands
for an unnamed part.
"""

from typing import Final, NamedTuple

_TYPES: Final = {
    "CE": "code text system alternate_code alternate_text alternate_system",
    "CX": "id check_digit check_digit_scheme authority type facility",
    "EI": "id namespace universal_id universal_id_type",
    "MSG": "code event structure",
    "PL": "point_of_care room bed facility status type building floor",
    "XAD": "street other city state postal_code country type",
    "XCN": "id family given middle suffix prefix degree - authority",
    "XTN": "number use equipment email country area local_number extension text",
    "XPN": "family given middle suffix prefix degree type",
}
_SEGMENTS: Final = {
    "MSH": "field_separator encoding_characters sending_application sending_facility receiving_application "
    "receiving_facility time security type:MSG control_id processing_id version sequence_number - "
    "accept_acknowledgement application_acknowledgement country character_set language",
    "MSA": "code control_id text",
    "EVN": "event recorded planned reason operators:XCN* occurred facility",
    "PID": "set_id external_id:CX ids:CX* alternate_ids:CX* names:XPN* mothers_maiden_names:XPN* born sex "
    "aliases:XPN* race:CE* addresses:XAD* county home_phones:XTN* business_phones:XTN* "
    "language:CE marital_status:CE "
    "religion:CE account:CX social_security_number - - ethnic_groups:CE* birth_place - - - - - died is_dead",
    "MRG": "prior_ids:CX* - prior_account:CX - prior_visit:CX",
    "NK1": "set_id names:XPN* relationship:CE addresses:XAD* phones:XTN* business_phones:XTN* role:CE",
    "PV1": "set_id patient_class location:PL admission_type preadmit_number:CX prior_location:PL "
    "attending_doctors:XCN* referring_doctors:XCN* consulting_doctors:XCN* service - - - admit_source - - "
    f"admitting_doctors:XCN* patient_type visit:CX {'- ' * 16}discharge_disposition {'- ' * 7}admitted "
    "discharged",
    "AL1": "set_id type:CE allergen:CE severity:CE reactions*",
    "DG1": "set_id coding_method diagnosis:CE description time type",
    "ORC": "control placer_order:EI filler_order:EI placer_group:EI status - - - time - - providers:XCN*",
    "OBR": "set_id placer_order:EI filler_order:EI service:CE priority requested observed observation_end "
    "- - - - clinical_information specimen_received specimen_source providers:XCN* - - - - - reported - "
    "section status",
    "OBX": "set_id value_type observation:CE sub_id value units:CE reference_range flags* - - status - - "
    "observed",
    "NTE": "set_id source comments*",
}


class Name(NamedTuple):
    """How a field or a component appears in JSON."""

    key: str
    parts: "Names | None" = None
    """The names of the components. If these are given, the value is always a JSON object."""
    is_list: bool = False


class Names:
    """The JSON names for a segment's fields, or for a type's components."""

    def __init__(self, text: str = "") -> None:
        words = {number: word for number, word in enumerate(text.split(), 1) if word != "-"}
        self.by_number = {number: _name(word) for number, word in words.items()}
        self.numbers = {name.key: number for number, name in self.by_number.items()}


def _name(word: str) -> Name:
    key, _, type_ = word.rstrip("*").partition(":")
    return Name(key, Names(_TYPES[type_]) if type_ else None, word.endswith("*"))


NO_NAMES: Final = Names()
SEGMENT_NAMES: Final = {segment: Names(text) for segment, text in _SEGMENTS.items()}
