"""The Kafka Connect REST API.

Start with `server`, which maps each endpoint to its handler, authorizes requests, and forwards them to other
workers when necessary. Every handler receives a `Context`, through which it reaches the herder. The endpoints
under `/ottla/` are Ottla's own extensions.
"""
