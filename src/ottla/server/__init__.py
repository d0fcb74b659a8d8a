"""A node: a broker, a controller or both."""
