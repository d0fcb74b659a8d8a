"""Encoding and decoding for Kafka's requests, responses and internal records.

`messages/` contains a generated module for each message type. Start with `message.Message`, their base class,
and `primitives`, which reads and writes the individual fields. `headers` handles request and response
headers, and `catalogue` finds a message class by API key or record type.
"""
