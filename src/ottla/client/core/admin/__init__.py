"""Requests of the admin client, one subject per file. Each function returns a `Call`."""
