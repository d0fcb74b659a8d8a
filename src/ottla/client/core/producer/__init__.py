"""The producer's I/O-free logic: partitioning, batching, retries and transactions.

A `Partitioner` picks each record's partition, and the record is encoded into a `Batch` in that partition's
`PartitionQueue`. `ProducerCore` decides when to send the batches and how to handle the responses, while
`Transactions` tracks the transaction state.

`ottla.client.producing` sends the requests. Start reading at `producer.py`.
"""
