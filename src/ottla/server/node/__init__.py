"""Creates a node from its configuration: a broker, a controller or both. Formats log directories."""
