"""The asyncio side of the producer: buffering, sending and delivery reports.

A record enters through `RecordBuffer`, which finds its partition with `Partitioners` and appends it to a
batch. `Sender` sends the batches that are due from a background task, and `Deliveries` reports the results to
the application. `TransactionMethods` and `TransactionCalls` add transactions.

The batching and retry rules live in `ottla.client.core.producer`. Start reading at `buffer.py`.
"""
