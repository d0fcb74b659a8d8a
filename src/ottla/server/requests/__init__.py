"""How a node serves requests: accepted connections, the request pipeline, and one handler per API."""
