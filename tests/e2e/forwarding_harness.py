"""A cluster whose first nodes have no replica, so that other tests can run through them."""

import re

from harness import wait_for
from hosts import fields
from placement_harness import place
from sentinel_harness import FailoverCluster


class ForwardingCluster(FailoverCluster):
    """Places `main`, which has one partition. Its methods take positions instead of node ids: the
    last three have the replicas. `ids` has the id at each position."""

    def __init__(self, nodes: int, *extra: str) -> None:
        self.ids = {node: node for node in range(1, nodes + 1)}
        super().__init__(nodes, *extra)
        try:
            place(self)
            wait_for(lambda: len(self.replicas()) == 3, "the deletion of the other replicas")
            self.ids = dict(enumerate(sorted(self.ids, key=self.has_replica), 1))
        except BaseException:
            self.destroy()
            raise

    def port(self, node: int) -> int:
        return super().port(self.ids[node])

    def pid(self, node):
        return super().pid(self.ids[node])

    def kill(self, node):
        super().kill(self.ids[node])

    def restart(self, node):
        super().restart(self.ids[node])

    def has_replica(self, node: int) -> bool:
        return bool(re.search(r"^partition:1 ", self.ask(node, "KV.STATUS"), re.M))

    def replicas(self) -> list[int]:
        return list(filter(self.has_replica, self.ids))

    def leader(self, among: tuple[int, ...] = (1,)) -> int:
        positions = {node_id: node for node, node_id in self.ids.items()}
        return wait_for(
            lambda: positions.get(fields(self.ask(among[0], "KV.WHERE", "k"))["leader"]),
            "a leader")


class WithoutReplica:
    """Makes a test case use nodes 1 to 3 of a ForwardingCluster."""

    cluster_type = ForwardingCluster
    nodes = 6

    def tearDown(self):
        running = filter(self.cluster.pid, (1, 2, 3))
        self.assertEqual(list(filter(self.cluster.has_replica, running)), [])
        super().tearDown()
