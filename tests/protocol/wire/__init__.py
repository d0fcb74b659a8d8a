"""Tests for every message version, including comparisons with kio and Apache Kafka's classes."""
