"""Generate, in seconds, the logs that a production cluster accumulates over days of traffic.

Create the topics, stop the nodes cleanly, replace their logs, and start them again:

    age_partition([node.directory / "data/bills-0"], shapes.transactions(), 100_000_000)
    age_metadata([node.directory / "data"], days=7)
"""
