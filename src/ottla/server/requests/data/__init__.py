"""Helpers shared by the handlers that produce and fetch records.

On the produce side, `produced_batch` and `checked_ahead` validate batches, and `offloading` moves slow checks
to worker threads. On the fetch side, `fetch_params` reads the request, `implicit_sessions` avoids rereading
idle partitions, and `fetch_response_frame` and `large_frame` send records with as little copying as possible.
"""
