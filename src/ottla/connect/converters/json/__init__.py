"""JsonConverter, and the JSON form of values and schemas."""
