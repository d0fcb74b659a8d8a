"""Creates clients from Kafka-style properties, for Kafka's tools and for Ottla's commands.

Kafka's tools parse their properties with `client_properties.py`, and connect through `with_admin` in
`cluster_connection.py`.
"""
