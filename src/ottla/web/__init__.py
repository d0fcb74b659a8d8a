"""The building blocks that Ottla's HTTP services share: listeners, TLS, authentication and limits.

A `Service` describes where to listen and who may connect, and `serve_http` runs it with a list of `Route`
objects. Each handler takes a `Request` and returns a `Response`, or raises `HttpError`. `HttpClient` and
`RestClient` make outgoing requests.

Start reading at `server.py`.
"""
