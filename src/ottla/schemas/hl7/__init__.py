"""HL7 v2: a parser, and the JSON of a message."""
