"""The pure core for security: authentication, principal mapping and authorization.

The `sasl` package authenticates a connection, starting from `SaslServerAuthenticator`. `principal_mapping.py`
and `kerberos_names.py` turn certificate subjects and Kerberos principals into user names, and
`access_tokens.py` validates OAuth tokens. `StandardAuthorizer` then checks each operation against the
cluster's ACLs.
"""
