"""Interactive queries: each process serves its own keys, and forwards the rest to their owners.

`StoreView` (in `views.py`) reads the state that is local to a process. A `KeyQuery` can reach any process:
`Router` finds the partition that holds the key, and uses `QueryClient` to ask the owner's `QueryServer` over
HTTP. Start with `router.py`.
"""
