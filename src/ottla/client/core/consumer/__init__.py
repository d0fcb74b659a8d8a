"""The consumer's I/O-free logic: group membership, positions, fetch requests and record decoding.

`Fetcher` tracks the position in each partition and builds the fetch requests, and `FetchedPartition` decodes
the responses into `ConsumerRecord` objects. `ClassicMember`, `ConsumerMember` and `ShareMember` implement the
three group protocols, and `ShareSession` handles a share consumer's fetches and acknowledgements.

`ottla.client.consuming` sends the requests. Start reading at `fetcher.py`.
"""
