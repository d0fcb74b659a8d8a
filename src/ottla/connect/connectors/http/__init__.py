"""Connectors that receive and send HTTP requests.

`WebhookSource` (in `webhook.py`) turns incoming requests into records, and `HttpSink` (in `sink.py`) sends
records to a server, using the same settings as Confluent's HTTP sink.

The FHIR connectors share two building blocks from here: `ListeningSource`, the base class for sources that
run an HTTP listener, and `Client`, which adds authentication, rate limiting and back-off to outgoing
requests.
"""
