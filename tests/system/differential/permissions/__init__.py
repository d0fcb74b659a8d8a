"""Compare authorization with Apache Kafka: the calls of the authorizer and the errors for clients."""
