"""Tests of connectors without a broker."""
