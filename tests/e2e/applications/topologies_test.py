"""Runs the tests of another file in one of the topologies of topologies.py.

usage: topologies_test.py TOPOLOGY/FILE [unittest options], such as forwarded/blocking -k vanish
"""
# Test group: none

import importlib
import sys
import types
import unittest

import expected_failures
from harness import Cluster, path_of_test
from topologies import TOPOLOGIES

# The classes and cases that make sense only in the topology that they were written for.
EXCLUDED = {
    "They have no ordered keyspace": [
        "fronts/LeaderlessFronts", "fronts/MergingFronts", "http/Leaderless"],
    "They take nodes 1 to 3 for the voters": [
        "cluster/Crashes",
        "fronts/Memcached.test_a_killed_node_and_a_lost_majority",
        "fronts/ThreeBytes.test_a_killed_node_and_a_lost_majority",
        "http/Ordered.test_without_a_majority_nothing_is_pretended"],
    "They examine one node's own replicas, disk or process": [
        "cluster/BadInput", "cluster/LargeProcess",
        "cluster/Serving.test_levels_and_receipts",
        "http/Contract.test_metrics_are_prometheus_text"],
    "They set the first password, which replaces the links between nodes": [
        "http/ForeignHost",
        "http/SharedConnection.test_a_user_needs_no_permission_for_what_the_last_one_did"],
    "A plain PUBLISH may overtake the messages of a placed keyspace": [
        "pubsub/AcrossNodes.test_a_pipeline_of_all_forms_keeps_its_order",
        "pubsub/SameAsRedis.test_messages"],
}


def classes_in(topology: str, file: str) -> list[type[unittest.TestCase]]:
    """A subclass of each of the file's classes that uses the default cluster."""
    module = importlib.import_module(f"{path_of_test(file).parent.name}.{file}_test")
    excluded = {name.split("/")[1] for names in EXCLUDED.values() for name in names
                if name.startswith(f"{file}/")}
    classes = []
    for name, cls in vars(module).items():
        if (getattr(cls, "cluster_type", None) is Cluster and cls.__module__ == module.__name__
                and name not in excluded):
            omitted = {case: None for case in dir(cls) if f"{name}.{case}" in excluded}
            classes.append(type(name, (TOPOLOGIES[topology], cls), omitted))
    return classes


def main() -> None:
    target = next((argument for argument in sys.argv[1:] if "/" in argument), "/")
    topology, file = target.split("/", 1)
    if topology not in TOPOLOGIES:
        sys.exit(f"{__doc__}\nThe topologies are: {' '.join(TOPOLOGIES)}")
    classes = classes_in(topology, file)
    expected_failures.apply(target, classes)
    module = types.ModuleType(target)
    vars(module).update({cls.__name__: cls for cls in classes})
    sys.argv.remove(target)
    unittest.main(module, verbosity=2)


if __name__ == "__main__":
    main()
