"""The asyncio side of the consumer and the share consumer: fetching, group membership and processing.

`FetchSender` fetches records in the background, and a `RecordStream` loads them into the `RecordQueue` that
the application reads from. `Membership` keeps the consumer in its group, and commits its offsets. For share
consumers, the classes in `shares/` play the same roles.

On top of these, `processing/` calls a handler with retries and dead letters.

The protocol logic lives in `ottla.client.core.consumer`. Start reading at `record_stream.py`.
"""
