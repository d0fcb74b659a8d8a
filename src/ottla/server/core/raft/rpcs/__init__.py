"""The requests between replicas. Each file builds one request, and handles the request and its response."""
