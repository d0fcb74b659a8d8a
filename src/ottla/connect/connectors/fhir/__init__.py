"""Connectors for FHIR R4, in JSON."""
