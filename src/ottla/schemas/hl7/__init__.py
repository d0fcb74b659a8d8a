"""An HL7 v2 parser, with a lossless JSON representation of messages.

Start with `message.Message`, which parses a message and looks up values by path. `json_form` converts
messages to and from JSON, `editing` changes individual values, and `batches` splits a file or frame into its
messages.
"""
