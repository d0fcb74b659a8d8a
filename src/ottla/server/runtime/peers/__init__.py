"""Sends a node's requests to the active controller and to other brokers.

There are two kinds of connection: a `ControllerChannel` follows the active controller, and `BrokerChannels`
reaches the other brokers. Most other modules use them to implement one protocol, such as replica fetching,
ISR changes or transaction markers.

Start reading at `BrokerLifecycle`, which registers the broker and sends its heartbeats.
"""
