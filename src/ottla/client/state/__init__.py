"""Support for services that keep their state in a topic."""
