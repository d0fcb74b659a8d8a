"""HL7 v2: a parser, its JSON, and connectors for MLLP."""
