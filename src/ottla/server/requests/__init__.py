"""Connections, the request pipeline and the APIs."""
