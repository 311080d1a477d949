"""The Prometheus alert rules: valid, about metrics that exist, and firing only when they should."""
# Test group: processes

import json
import os
import re
import subprocess
import tempfile
import unittest
import urllib.request

from harness import ROOT, ClusterTest
from deployment.operations_test import documented_metrics

RULES = os.path.abspath(os.path.join(ROOT, "packaging/prometheus-alerts.yml"))
DAY = 86400
EXPIRY = "kvorum_tls_certificate_expiry_timestamp_seconds"
BUCKET = 'kvorum_request_duration_seconds_bucket{kind="write",le="%s"}'
SYNC_BUCKET = 'kvorum_disk_sync_duration_seconds_bucket{le="%s"}'
BACKUP = 'kvorum_last_backup_timestamp_seconds{cluster_id="%s",instance="%s"}'
HISTORY = 'kvorum_history_timestamp_seconds{cluster_id="%s",instance="%s"}'
INFO = 'kvorum_node_info{cluster_id="%s",instance="%s",version="%s"}'
MEMBERS = 'kvorum_members{cluster_id="%s",instance="%s"}'
PLACED_LEADER = 'kvorum_placement_leader{keyspace="main",partition="7"}'
UP = 'up{job="kvorum"}'
CHANGING = 'kvorum_membership_changing{cluster_id="a"}'
AVAILABLE = 'kvorum_data_available{cluster_id="%s",instance="%s"}'
PROBLEMS = 'kvorum_problems{cluster_id="a",kind="%s"}'

# One sample a minute, for an hour.
HEALTHY = {
    UP: "1x60",
    MEMBERS % ("a", 1): "2x60",
    MEMBERS % ("a", 2): "2x60",
    MEMBERS % ("b", 3): "1x60",
    AVAILABLE % ("a", 1): "1x60",
    AVAILABLE % ("a", 2): "1x60",
    AVAILABLE % ("b", 3): "1x60",
    PROBLEMS % "database-full": "0x60",
    PROBLEMS % "move-stuck": "0x60",
    PROBLEMS % "moving": "1x60",
    HISTORY % ("a", 1): "0+60x60",
    HISTORY % ("a", 2): "1x60",  # this node is behind
    HISTORY % ("b", 3): "0x60",  # no follower
    "kvorum_ready": "1x60",
    "kvorum_partition_leader": "2x60",
    PLACED_LEADER: "2x60",
    "kvorum_partition_alarm": "0x60",
    "kvorum_partition_repairs_total": "1x60",
    "kvorum_peer_up": "1x60",
    "kvorum_voter": "1x60",
    "kvorum_voter_expected": "1x60",
    "kvorum_placement_live_replicas": "3x60",
    "kvorum_placement_wanted_replicas": "3x60",
    "kvorum_disk_stalled": "0x60",
    "kvorum_disk_lost": "0x60",
    'kvorum_voter{instance="sixth"}': "0x60",
    'kvorum_voter_expected{instance="sixth"}': "0x60",
    SYNC_BUCKET % "0.1": "0+100x60",
    SYNC_BUCKET % "1": "0+100x60",
    SYNC_BUCKET % "+Inf": "0+100x60",
    "kvorum_elections_total": "1x55 17x4",  # one failover, of many partitions
    "kvorum_staleness_seconds": "0.1x60",
    'kvorum_errors_total{code="WRONGTYPE"}': "0+9x60",
    'kvorum_errors_total{code="TIMEOUT"}': "3x60",
    BUCKET % "0.1": "0+100x60",
    BUCKET % "1": "0+100x60",
    BUCKET % "+Inf": "0+100x60",
    "kvorum_disk_free_bytes": "100000-1x60",
    "kvorum_disk_reserve_bytes": "64x60",
    "kvorum_key_memory_bytes": "79x60",
    "kvorum_key_memory_limit_bytes": "100x60",
    "kvorum_key_memory_awaited_node": "0x60",
    "kvorum_key_memory_evicts": "0x60",
    "kvorum_connections_refused_total": "0x60",
    'process_start_time_seconds{job="kvorum"}': "1x55 2x4",
    "kvorum_clock_ahead_seconds": "0.01x60",
    EXPIRY: f"{90 * DAY}x60",
    "kvorum_open_to_network": "0x60",
    "kvorum_peer_port_unauthenticated": "0x60",
}
# The series that differs from HEALTHY, its values, and the alerts that fire.
FAULTS = [
    (UP, "0x60", ["NodeDown"]),
    (UP, "1x50 stale", ["NoTargets"]),
    (MEMBERS % ("a", 2), "2x50 stale", ["NodeMissing"]),
    (MEMBERS % ("a", 2), "2x57 stale", []),  # a pod is being replaced
    (MEMBERS % ("b", 3), "1x50 stale", ["ClusterMissing"]),
    (EXPIRY, f"{29 * DAY}x60", []),  # a renewal is a day late
    (AVAILABLE % ("b", 3), "0x60", ["DataUnavailable"]),
    (AVAILABLE % ("a", 2), "0x60", []),  # only that node is partitioned
    (PROBLEMS % "database-full", "1x60", ["DatabaseFull"]),
    (PROBLEMS % "move-stuck", "1x60", ["MoveStuck"]),
    (HISTORY % ("a", 1), "0+60x50 3000x9", ["HistoryBehind"]),
    (HISTORY % ("a", 1), "0+60x56 3360x3", []),
    (HISTORY % ("b", 3), "1x55 0x4", []),  # after --forget
    ("kvorum_ready", "0x60", ["NotReady"]),
    ("kvorum_partition_leader", "0x60", ["NoLeader"]),
    (PLACED_LEADER, "0x60", ["NoLeader"]),  # no running node has a replica
    ("kvorum_partition_alarm", "1x60", ["IntegrityAlarm"]),
    ("kvorum_partition_repairs_total", "0x30 1x30", ["ReplicaRepaired"]),
    ("kvorum_peer_up", "0x60", ["PeerLinkDown"]),
    ("kvorum_voter", "0x60", ["NodeCannotVote"]),
    ("kvorum_placement_live_replicas", "2x60", ["ReplicaMissing"]),
    ("kvorum_disk_stalled", "1x60", ["DiskStalled"]),
    ("kvorum_disk_lost", "1x60", ["NodeCannotVote"]),
    ('kvorum_voter{instance="older release"}', "0x60", ["NodeCannotVote"]),
    (SYNC_BUCKET % "0.1", "0+50x60", ["SlowDiskSyncs"]),
    ("kvorum_elections_total", "0+1x60", ["FrequentElections"]),
    ("kvorum_staleness_seconds", "0+60x60", ["ReplicaStale"]),
    ('kvorum_errors_total{code="TIMEOUT"}', "0+1x60", ["RequestsFailing"]),
    (BUCKET % "0.1", "0+50x60", ["SlowWrites"]),
    ("kvorum_key_memory_bytes", "81x60", ["KeyMemoryLow"]),
    ("kvorum_key_memory_awaited_node", "3x60", ["ExpiredKeysRetained"]),
    ("kvorum_key_memory_limit_bytes", "0x60", []),
    ("kvorum_disk_free_bytes", "100x60", ["DiskSpaceLow"]),
    ("kvorum_disk_free_bytes", "100000-1000x60", ["DiskFillingUp"]),
    ("kvorum_connections_refused_total", "0+1x60", ["ConnectionsRefused"]),
    ('process_start_time_seconds{job="kvorum"}', "0+60x60", ["Restarting"]),
    ("kvorum_clock_ahead_seconds", "-2x60", ["ClockSkew"]),
    (EXPIRY, f"{20 * DAY}x60", ["CertificateExpiresSoon"]),
    (EXPIRY, f"{DAY}x60", ["CertificateExpiresSoon", "CertificateExpiryImminent"]),
    ("kvorum_open_to_network", "1x60", ["Unauthenticated"]),
    ("kvorum_peer_port_unauthenticated", "1x60", ["Unauthenticated"]),
]
# One sample a minute, for two days: the series, and the alerts that fire.
CLUSTER_CASES = [
    ({BACKUP % ("a", 1): f"{DAY}x2880", BACKUP % ("a", 2): "1x2880"}, []),  # node 2 is behind
    ({BACKUP % ("a", 1): f"{DAY}x2880", BACKUP % ("b", 2): "1x2880"}, ["BackupTooOld"]),
    ({BACKUP % ("a", 1): "0x2880"}, ["NoBackup"]),
    ({BACKUP % ("a", 1): "_x1440 0x1440"}, []),  # a cluster that is one day old
    ({INFO % ("a", 1, "1"): "1x2880", INFO % ("a", 2, "2"): "1x2880"}, ["MixedVersions"]),
    ({INFO % ("a", 1, "1"): "1x2880", INFO % ("a", 2, "1"): "1x2880",
      INFO % ("b", 3, "2"): "1x2880"}, []),
    ({CHANGING: "0x2700 1x180"}, ["MembershipChangeStuck"]),
    ({CHANGING: "0x2820 1x60"}, []),
]


def rules_text():
    with open(RULES, encoding="utf-8") as file:
        return file.read()


def promtool_case(series, alerts, eval_time="60m"):
    return {
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "promql_expr_test": [{
            "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
            "eval_time": eval_time,
            "exp_samples": [{"labels": f'{{alertname="Kvorum{name}"}}', "value": 1}
                            for name in alerts]}]}


class Alerts(ClusterTest):
    nodes = 1

    def promtool(self, *args, text=None):
        done = subprocess.run(["promtool", *args], input=text, capture_output=True, text=True,
                              check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def evaluate(self, interval, cases):
        with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
            json.dump({"rule_files": [RULES], "evaluation_interval": interval, "tests": cases},
                      file)
            file.flush()
            self.promtool("test", "rules", file.name)

    def test_each_rule_fires_for_its_fault_and_none_on_a_healthy_node(self):
        self.promtool("check", "rules", RULES)
        self.assertEqual(set(re.findall(r"alert: Kvorum(\w+)", rules_text())),
                         {name for *_, alerts in FAULTS + CLUSTER_CASES for name in alerts})
        cases = [promtool_case({**HEALTHY, name: values}, alerts)
                 for name, values, alerts in FAULTS]
        self.evaluate("1m", [promtool_case(HEALTHY, []), *cases])
        self.evaluate("20m", [promtool_case({UP: "1x2880", **series}, alerts, "2d")
                              for series, alerts in CLUSTER_CASES])

    def test_the_rules_use_metrics_that_exist(self):
        used = set(re.findall(r"\b((?:kvorum|process)_\w+?)(?:_bucket)?\b", rules_text()))
        self.assertEqual(used - documented_metrics(), set())
        address = f"http://127.0.0.1:{self.cluster.port(1) + 2000}/metrics"
        with urllib.request.urlopen(address, timeout=15) as answer:
            self.promtool("check", "metrics", text=answer.read().decode())


if __name__ == "__main__":
    unittest.main(verbosity=2)
