"""The share coordinator, which stores share groups' delivery state in `__share_group_state`.

`ShareMachine` runs one partition of that topic. Each share partition's state is stored as a snapshot followed
by updates, and each request type has its own module, such as `read.py` and `write.py`. Start with `state.py`.
"""
