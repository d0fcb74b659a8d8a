"""The arguments, services and welcome message of `ottla start`."""
