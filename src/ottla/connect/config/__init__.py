"""The configurations of workers and connectors, and the plugins that they name."""
