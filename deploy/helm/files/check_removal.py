"""A pre-upgrade and pre-rollback hook that blocks unsafe node removals.

It rejects the removal of any controller, and of any broker that is still in use.
"""

import os
import sys

import click
from kubernetes_api import STATEFUL_SETS, call

from ottla.client import KafkaError
from ottla.client.blocking import Admin


@click.command()
@click.argument("release")
@click.option("--controllers", type=int, help="The new number of controllers.")
@click.option("--brokers", type=int, help="The new number of brokers.")
def main(release: str, controllers: int, brokers: int) -> None:
    old_controllers = _pod_count(f"{release}-controller")
    old_brokers = _pod_count(f"{release}-broker")

    if old_brokers and bool(controllers) != bool(old_controllers):
        sys.exit("The value `development` can't change. Install another release.")
    if controllers < old_controllers:
        sys.exit("The number of controllers can't be lowered, because the quorum would still count on them.")

    leaving = set(range(brokers, old_brokers))
    if leaving and (occupied := leaving & _brokers_in_use()):
        ids = ",".join(map(str, sorted(occupied)))
        sys.exit(
            f"Nothing was changed, because these brokers are not decommissioned: {ids}. First run:\n"
            f"  kubectl exec -it deploy/{release}-admin -- ottla-admin decommission {ids}"
        )


def _pod_count(name: str) -> int:
    stateful_set = call("GET", f"{STATEFUL_SETS}/{name}")
    return stateful_set["spec"]["replicas"] if stateful_set else 0


def _brokers_in_use() -> set[int]:
    """Return the brokers that host replicas, or are still registered and could be assigned some."""
    try:
        with Admin(
            bootstrap_servers=os.environ["OTTLA_BROKERS"], properties="/etc/kafka/production/admin.properties"
        ) as admin:
            registered = {node.id for node in admin.describe_cluster(fenced=True).nodes}
            topics = admin.describe_topics([topic.name for topic in admin.list_topics()])
    except KafkaError as error:
        sys.exit(f"Nothing was changed, because the brokers that would be removed may have replicas: {error}")

    return registered | {
        broker for topic in topics for partition in topic.partitions for broker in partition.replicas
    }


main()
