"""Tests that copy random tables through Kafka Connect and compare each copy with its original."""
