"""Reads a topic's records without a consumer group, and decodes, masks and searches them.

Reading happens in short steps, and only a serializable `cursor.Cursor` is kept from one step to the next.
Start with `reading.read_step` for a single topic, or `timeline.Timeline` for several. `decoding.Decoder`
turns raw records into masked `DisplayRecord` objects, `search.Search` describes a filter, and `drafts`
converts records to and from editable text.
"""
