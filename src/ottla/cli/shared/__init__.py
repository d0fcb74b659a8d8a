"""Code that is shared between Ottla's commands and Kafka's tools.

Kafka's tools parse client properties with `client_properties.py`, and connect through `with_admin` in
`cluster_connection.py`. The `group_tools` package holds what the consumer, share and streams group tools have
in common.
"""
