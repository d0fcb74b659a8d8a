"""The source and the sink for MQTT."""
