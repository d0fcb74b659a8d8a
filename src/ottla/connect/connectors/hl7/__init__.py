"""The connectors for HL7 v2 over MLLP."""
