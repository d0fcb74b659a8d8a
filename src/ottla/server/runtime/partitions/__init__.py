"""The partitions of a broker: their logs, their replica state, and the requests that wait for them."""
