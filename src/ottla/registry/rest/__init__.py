"""The registry's REST API, with one module for each top-level resource."""
