"""Reads a topic's records without a consumer group, and decodes, masks and searches them.

Reading happens in short steps, and only a serializable `Cursor` is kept from one step to the next. Start with
`reading.read_step` for a single topic, or `timeline.Timeline` for several. They fetch records with
`scanning/`, turn them into text with `decoding/` and `masking/`, and filter them with `matching/`.
`drafts.py` converts records to and from editable text.
"""
