"""The request handlers, with one module per Kafka API.

There is no separate registry: `served_apis` finds the modules here, and each one defines a handler function
with the same name as the module. A handler takes the decoded request and a `RequestContext`, and returns a
response, a `Deferred` response, or a generator of steps. Most modules' docstrings list the API's versions,
errors and required permissions.
"""
