"""Compare authorization with Apache Kafka, including authorizer calls and the errors that clients see."""
