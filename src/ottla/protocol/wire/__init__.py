"""Encoding and decoding of Kafka's requests, responses and records. `messages/` has one module for each."""
