"""The server side of the SASL mechanisms, which verify a client's identity.

`SaslServerAuthenticator` tracks one connection's authentication, and delegates each exchange to a mechanism
that implements the `SaslServer` interface in `mechanism.py`. `plain.py` is the simplest example.
"""
