"""Connectors, transformations and a converter for HL7 v2 messages.

`MllpSource` (in `source.py`) receives messages over MLLP, and `MllpSink` (in `sink.py`) sends them. Both
build on `frames.py` for MLLP framing and on `acknowledgements.py` for HL7's acknowledgement rules.
`ExtractHl7Fields`, `SetHl7Field` and `Hl7FieldMatches` transform and filter messages, and `Hl7Converter`
stores them in Kafka as their original bytes.

The HL7 parser itself is in `ottla.schemas.hl7`.
"""
