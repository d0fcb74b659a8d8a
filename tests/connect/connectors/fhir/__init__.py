"""Tests for the FHIR connectors."""
