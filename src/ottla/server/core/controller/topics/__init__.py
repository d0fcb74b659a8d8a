"""Commands that create, extend, reassign and delete topics.

Start with `create_topics.py`. `placement.py` chooses the brokers for new partitions.
"""
