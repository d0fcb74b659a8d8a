"""Connectors that subscribe and publish to an MQTT server.

`MqttSourceConnector` (in `source.py`) receives messages through `subscriber.py`, and `MqttSinkConnector` (in
`sink.py`) sends them through `publisher.py`. Both build on `connection.py`, and share the settings in
`config.py`.
"""
