"""`JsonConverter`, and the JSON representation of Connect values and schemas."""
