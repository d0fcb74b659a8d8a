"""Dead-letter tracking and replay, shared by every kind of reader.

Each dead-letter topic has a compacted state topic, through which operators ask a reader to replay, resend or
skip records, and the reader reports back.

Start with `states.StateTopic`, which reads and writes that topic, and `reader_entries`, which defines the
requests and reports. A reader implements `replays.ReplayTarget`, and runs `replays.follow_requests` to
receive its requests.
"""
