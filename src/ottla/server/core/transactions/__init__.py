"""The transaction coordinator's pure core, over the records of `__transaction_state` (KIP-98, KIP-890)."""
