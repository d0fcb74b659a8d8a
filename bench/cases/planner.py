"""The `ottla rebalance` planner, measured without a cluster."""

import time

from tests.operations.layouts import copies_over_lower_bound, grown_cluster

from bench.cases.case import case
from bench.harness.contenders import Contender
from bench.harness.figures import COPIES, CPU_TIME, Figures
from ottla.operations.planner.layout import Goal
from ottla.operations.planner.plan import plan_moves


@case("plan a rebalance of 100 brokers and 200,000 replicas", (Contender,), once=True)
def planning(contender: Contender) -> Figures:
    """Plan a rebalance after adding ten brokers to a cluster of 90."""
    layout = grown_cluster(old=90, new=10, replicas=int(200_000 * contender.scale), racks=3)
    began_s = time.process_time()
    moves = plan_moves(layout, Goal(balance=True))
    return {CPU_TIME: time.process_time() - began_s, COPIES: copies_over_lower_bound(layout, moves)}


CASES = [planning]
