"""The share coordinator: stores the delivery state of share groups in `__share_group_state`."""
