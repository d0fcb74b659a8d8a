"""The transaction coordinator's pure core (KIP-98, KIP-890).

`TransactionMachine` runs one partition of `__transaction_state`, and keeps a `TransactionMetadata` for each
transactional id. The modules follow a transaction's life cycle: `init_producer_id.py`, then
`add_partitions.py`, then `end_transaction.py`, which also explains the two-phase commit.
"""
