"""Tests of all messages in all versions, also against kio and Apache Kafka's classes."""
