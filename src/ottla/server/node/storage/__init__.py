"""Formats and checks log directories, and implements the logic behind `kafka-storage`.

`formatter.format_storage` writes each directory's `meta.properties` and bootstrap records. At startup,
`log_directories.prepare_log_directories` reads the `meta.properties` files back and checks that they agree.
Both raise `StorageError`, mostly with Kafka's own messages.
"""
