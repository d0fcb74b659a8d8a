"""Runtime support for all clients: background tasks, orderly shutdown, timeouts, time and randomness."""
