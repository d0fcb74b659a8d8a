"""Hides the parts of a record that its reader isn't allowed to see.

Start with `masking.py`, which selects a topic's mask. `shown_fields.py` implements the allowlist of fields,
and `hl7.py` applies it to the text of HL7 messages.
"""
