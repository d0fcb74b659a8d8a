"""How a node serves requests: the request pipeline, and one handler for each Kafka API.

Start with `pipeline`, which decodes each request, passes it to its handler, and encodes the response. The
handlers live in `apis/`, in one module per API, and `api` discovers them by name. `fast/` serves repeated
requests without decoding them again, and `forwarding` relays requests from a broker to the active controller.
"""
