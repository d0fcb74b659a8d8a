"""The pure core of share groups: delivery of records, and its durable state (KIP-932)."""
