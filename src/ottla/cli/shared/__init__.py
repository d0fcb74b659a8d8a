"""Code that is used by more than one command or tool.

Kafka's tools parse client properties with `client_properties.py`, and connect through `with_admin` in
`cluster_connection.py`. The `group_tools` package holds what the consumer, share and streams group tools have
in common.
"""
