"""Generates the `ottla.protocol.wire` message classes from the definitions in Apache Kafka's jars.

`definitions` parses Kafka's JSON files, and `module` turns each definition into a Python module, using
`reading` and `writing` for the method bodies. `index` generates the list of all messages. Start reading at
`__main__`.
"""
