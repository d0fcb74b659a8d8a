"""What all HTTP services share: listeners with TLS, logins, limits, and calls between instances."""
