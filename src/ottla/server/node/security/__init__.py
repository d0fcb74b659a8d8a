"""Sets up TLS, SASL, the authorizer and the audit log from a node's configuration.

`server_security` secures the node's own listeners, and `peer_security` its connections to other nodes.
`authorization` builds the authorizer, while `lockout` rejects settings that would deny access to the rest of
the cluster. Most other modules are only imported if the configuration needs them.
"""
