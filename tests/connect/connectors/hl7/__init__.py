"""Tests of HL7 v2."""
