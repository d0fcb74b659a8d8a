"""Connectors that subscribe and publish to an MQTT server.

`MqttSource` (in `source.py`) receives messages through `subscriber.py`, and `MqttSink` (in `sink.py`) sends
them through `publisher.py`. Both build on `connection.py`, and share the settings in `config.py`.
"""
