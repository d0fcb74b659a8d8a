"""The admin client for code without an event loop."""

from typing import Self

from ottla.client import admin
from ottla.client.blocking.loop_bridge import BlockingClient, plain, waiting
from ottla.client.configuring.configured_by import configured_by
from ottla.client.core.settings import ClientSettings


class Admin(BlockingClient[admin.Admin]):
    """Manages a cluster. Use it with `with`.

    Java: `Admin`.

    Example:
        ```python
        with Admin(bootstrap_servers="localhost:9092") as admin:
            admin.create_topic("vitals", partitions=6, exist_ok=True)
        ```
    """

    @configured_by(ClientSettings)
    def __init__(self, settings: ClientSettings) -> None:
        super().__init__(admin.Admin(**vars(settings)))

    start = waiting(admin.Admin.start)
    close = waiting(admin.Admin.close)
    metrics = plain(admin.Admin.metrics)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._caller.close_on_exit(self.close)

    list_topics = waiting(admin.Admin.list_topics)
    create_topic = waiting(admin.Admin.create_topic)
    delete_topics = waiting(admin.Admin.delete_topics)
    create_partitions = waiting(admin.Admin.create_partitions)
    describe_topics = waiting(admin.Admin.describe_topics)
    describe_topic_ids = waiting(admin.Admin.describe_topic_ids)

    describe_configs = waiting(admin.Admin.describe_configs)
    alter_configs = waiting(admin.Admin.alter_configs)
    list_config_resources = waiting(admin.Admin.list_config_resources)

    list_groups = waiting(admin.Admin.list_groups)
    describe_group = waiting(admin.Admin.describe_group)
    delete_group = waiting(admin.Admin.delete_group)
    remove_group_members = waiting(admin.Admin.remove_group_members)
    fetch_group_offsets = waiting(admin.Admin.fetch_group_offsets)
    alter_group_offsets = waiting(admin.Admin.alter_group_offsets)
    delete_group_offsets = waiting(admin.Admin.delete_group_offsets)

    describe_share_group = waiting(admin.Admin.describe_share_group)
    fetch_share_group_offsets = waiting(admin.Admin.fetch_share_group_offsets)
    alter_share_group_offsets = waiting(admin.Admin.alter_share_group_offsets)
    delete_share_group_offsets = waiting(admin.Admin.delete_share_group_offsets)
    describe_streams_group = waiting(admin.Admin.describe_streams_group)

    find_offsets = waiting(admin.Admin.find_offsets)
    delete_records = waiting(admin.Admin.delete_records)

    list_transactions = waiting(admin.Admin.list_transactions)
    describe_transaction = waiting(admin.Admin.describe_transaction)
    describe_producers = waiting(admin.Admin.describe_producers)
    abort_transaction = waiting(admin.Admin.abort_transaction)
    fence_producer = waiting(admin.Admin.fence_producer)

    describe_cluster = waiting(admin.Admin.describe_cluster)
    unregister_broker = waiting(admin.Admin.unregister_broker)
    unregister_controller = waiting(admin.Admin.unregister_controller)
    describe_features = waiting(admin.Admin.describe_features)
    update_features = waiting(admin.Admin.update_features)
    describe_quorum = waiting(admin.Admin.describe_quorum)
    add_voter = waiting(admin.Admin.add_voter)
    remove_voter = waiting(admin.Admin.remove_voter)

    elect_leaders = waiting(admin.Admin.elect_leaders)
    list_reassignments = waiting(admin.Admin.list_reassignments)
    alter_reassignments = waiting(admin.Admin.alter_reassignments)
    describe_log_dirs = waiting(admin.Admin.describe_log_dirs)
    alter_log_dirs = waiting(admin.Admin.alter_log_dirs)

    describe_users = waiting(admin.Admin.describe_users)
    set_password = waiting(admin.Admin.set_password)
    delete_password = waiting(admin.Admin.delete_password)
    describe_quotas = waiting(admin.Admin.describe_quotas)
    alter_quotas = waiting(admin.Admin.alter_quotas)

    describe_acls = waiting(admin.Admin.describe_acls)
    create_acls = waiting(admin.Admin.create_acls)
    delete_acls = waiting(admin.Admin.delete_acls)

    describe_delegation_tokens = waiting(admin.Admin.describe_delegation_tokens)
    create_delegation_token = waiting(admin.Admin.create_delegation_token)
    renew_delegation_token = waiting(admin.Admin.renew_delegation_token)
    expire_delegation_token = waiting(admin.Admin.expire_delegation_token)
