"""Reads a topic's records without a consumer group, and decodes, masks and searches them.

Reading happens in short steps. Start with `reading.read_step`, which reads a single topic and keeps only a
serializable `Cursor` between steps, or with `timeline.Timeline` for several topics. They fetch records with
`scanning/`, turn them into text with `decoding/` and `masking/`, and filter them with `matching/`.
`drafts.py` converts records to and from editable text.
"""
