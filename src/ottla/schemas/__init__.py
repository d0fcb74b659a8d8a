"""The core of a schema registry: parsing schemas, checking compatibility and managing subjects.

`avro`, `json_schema` and `protobuf` each implement one schema format, behind the common entry points in
`formats`. `subjects` tracks each subject's versions and enforces its compatibility rules. Start with
`formats`, and then read `subjects.registering`.

Two helpers for record data also live here: `hl7` parses HL7 v2 messages, and `iso_times` parses the dates and
times that records contain as strings.
"""
