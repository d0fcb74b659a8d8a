"""TLS encryption, configured through Kafka's `ssl.*` settings.

`TlsSettings` holds the settings, `stores.py` loads keys and certificates from PEM, PKCS12 and JKS files, and
`contexts.py` turns them into an `ssl.SSLContext`. `CurrentContext` reloads that context when certificates are
rotated, and `issuing.py` creates new certificates.

Start reading at `contexts.py`.
"""
