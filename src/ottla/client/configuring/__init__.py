"""Arguments and properties of the clients: their checks, and their conversion to settings."""
