#!/usr/bin/env python3
"""Three nodes of ours beside Redis and Valkey with two replicas, three of etcd and three of
ZooKeeper, on this machine, in turn, round by round; prints a table of ratios against our aims.

usage: peers.py [--valkey] [--waitaof] [--tail] [--memory] [--others] [--keys N ...] [--rounds N]
                [--json FILE] [--write]
  --valkey  rates, and the leader's CPU time per request, beside Valkey
  --waitaof rates beside Valkey with the same guarantee: on the disks of two nodes
  --tail    tail latency beside Valkey
  --memory  memory per key, fill time and restart time beside Redis
  --others  the comparisons with etcd and ZooKeeper, and among the levels
            Without any of these five, it runs all of them.
  --keys    the numbers of keys for --memory (1000000 10000000)
  --rounds  runs of each workload (5; at most 3 for --tail and --memory)
  --json    write every result to this file
  --write   update the sections and plots of docs/reference/benchmarks.md, and the README

A peer that is not installed is left out, and it is said how to install it. KVORUM_BIN is the
program, and VALKEY_SERVER is valkey-server if that is neither in build/servers/ nor on the PATH.
"""

import argparse
import contextlib
import dataclasses
import json
import os
import platform
import re
import statistics
import subprocess
import sys
import time

import page_tables
import plot
import readme_figures
import recovery
import tail
import valkey_loads
from systems import LIMITER, NODES, PEERS, ROOT, Etcd, Ours, Redis, Valkey, ZooKeeper, installed
from works import KEYS, Figures, Places, build_loads, levels, measure, shown, works, zk_load

from harness import thread_cpu_seconds

PAGE = os.path.join(ROOT, "docs", "reference", "benchmarks.md")
IMAGES = os.path.join(ROOT, "docs", "images")
# The parts of a run, with the peers that each needs. Each part has a marked section in PAGE.
PARTS = {"peers": (Redis, Etcd, ZooKeeper), "memory": (Redis,), "valkey": (Valkey,),
         "waitaof": (Valkey,), "tail": (Valkey,)}
MANY = 1_000_000  # keys; above this, leaderless keyspaces and append-only files are not measured
CLIENTS = (1, 4, 16, 64, 128)  # steps of the plot
LEVEL_ROUNDS, RESTARTS, LONG_ROUNDS = 3, 3, 3
BUSY = 0.5  # load average
SETTLED = 6  # seconds
WARM_UP = 3  # seconds; ZooKeeper's Java compiles what runs often


@dataclasses.dataclass
class Row:
    """A line of the table: what was found, round by round."""

    work: str
    unit: str  # "/s": more is better; else less is
    ours: list
    peer: str = ""
    theirs: list = dataclasses.field(default_factory=list)
    aim: float = None
    p50: tuple = ()  # medians in milliseconds, ours and theirs

    def ratios(self):
        """Ours : theirs, of each round."""
        return [a / b for a, b in zip(self.ours, self.theirs, strict=False)]

    def ratio(self):
        """Of the medians, which the tables show."""
        return statistics.median(self.ours) / statistics.median(self.theirs)

    def reached(self):
        if self.aim is None or not self.theirs:
            return ""
        ratio = self.ratio()
        return "yes" if (ratio >= self.aim if self.unit == "/s" else ratio <= self.aim) else "no"


class Run:
    def __init__(self, rounds, peers, key_counts):
        self.rounds = rounds
        self.key_counts = key_counts
        self.began = time.monotonic()
        self.load_average = os.getloadavg()[0]
        self.peers = installed(peers)
        self.left_out = [peer.name for peer in peers if peer not in self.peers]
        self.names = [peer.name for peer in self.peers]
        self.parts = {}  # the rows of each part
        self.rows = []  # those of the current part
        self.tail = None
        self.points = {}  # of the plot: (panel, level) -> [(clients, Figures)]

    def say(self, text):
        print(f"{time.monotonic() - self.began:5.0f} s  {text}", file=sys.stderr, flush=True)

    @contextlib.contextmanager
    def up(self, *kinds):
        """Systems, by name, that are gone afterwards."""
        systems = {}
        try:
            for kind in kinds:
                if kind is Ours or kind in self.peers:
                    systems[kind.name] = kind()
            yield systems
        finally:
            for system in systems.values():
                system.close()

    def go(self, parts):
        steps = {"peers": self.measure_peers, "memory": self.measure_memory,
                 "valkey": self.measure_valkey, "waitaof": self.measure_waitaof,
                 "tail": self.measure_tail}
        for part in parts:
            self.rows = self.parts[part] = []
            steps[part]()
        self.say("done")

    def all_rows(self):
        return [row for rows in self.parts.values() for row in rows]

    def measure_peers(self):
        build_loads(self.peers)
        with self.up(Ours, Etcd) as systems:
            self.measure_recovery(systems)
        with self.up(Ours, Redis, Etcd, ZooKeeper) as systems:
            at = self.prepare(systems)
            self.measure_works(systems, at)
            for name in set(systems) - {Ours.name}:
                systems.pop(name).close()
            self.measure_levels(at)

    def measure_tail(self):
        self.say("tail latency")
        self.tail = tail.measure(tail.Settings(rounds=min(self.rounds, LONG_ROUNDS)), ["steady"])

    def measure_valkey(self):
        """On fresh systems, at our leader."""
        with contextlib.ExitStack() as cleanup:
            ours = cleanup.enter_context(contextlib.closing(Ours()))
            peers = {name: cleanup.enter_context(contextlib.closing(Valkey(flags=flags)))
                     for name, flags in valkey_loads.FLAGS.items()}
            ours.ready()
            for keyspace in ("main", "fast"):
                ours.fill(KEYS, keyspace)
            sha = ours.cluster.ask(ours.leader(), "SCRIPT", "LOAD", LIMITER)
            for peer in peers.values():
                peer.fill(KEYS)
                peer.ask("SCRIPT", "LOAD", LIMITER)
            for load in valkey_loads.LOADS:
                self.say(f"beside Valkey: {load.name}")
                if load.lease:  # redis-benchmark cannot set a level, and its keys have this prefix
                    ours.cluster.ask(ours.leader(), "KV.POLICY", "SET", "main", "key:", "lease")
                self.measure_load(load, sha, {Ours.name: ours,
                                              **{name: peers[name] for name in load.peers}})
                if load.lease:
                    ours.cluster.ask(ours.leader(), "KV.POLICY", "DEL", "main", "key:")

    def measure_waitaof(self):
        """Valkey's clients wait until the primary and a replica have synced each pipeline."""
        build_loads([Valkey])
        with (contextlib.closing(Ours()) as ours,
              contextlib.closing(Valkey(flags=valkey_loads.FLAGS[valkey_loads.SYNCING])) as valkey):
            for system in (ours, valkey):
                system.fill(KEYS)
            for depth in valkey_loads.WAITING_DEPTHS:
                work = f"linearizable SET, 50 connections, P={depth}"
                self.say(f"beside Valkey with WAITAOF: {work}")
                rounds = [[measure(valkey_loads.batch_load(system.port(system.leader()), depth,
                                                           waits=system is valkey))
                           for system in (ours, valkey)] for _ in range(self.rounds)]
                self.add_rates(work, valkey_loads.WAITING, list(zip(*rounds, strict=True)),
                               valkey_loads.WAITING_AIM)

    def add_rates(self, work, peer, sides, aim):
        """`sides` has our Figures of each round, and the peer's."""
        rates = [[one.rate for one in side] for side in sides]
        p50 = tuple(statistics.median(one.p50 for one in side) for side in sides)
        self.rows.append(Row(work, "/s", rates[0], peer, rates[1], aim, p50))

    def measure_load(self, load, sha, systems):
        """Adds a row with the rate beside each peer, and one with the main thread's CPU time."""
        found = {name: [] for name in systems}
        cpu_us = {name: [] for name in systems}
        for _ in range(self.rounds):
            for name, system in systems.items():
                leader = system.leader()
                pid = system.pid(leader)
                database = int(load.eventual and name == Ours.name)
                before = thread_cpu_seconds(pid)[0]
                found[name].append(measure(load.arguments(system.port(leader), sha, database)))
                cpu_us[name].append((thread_cpu_seconds(pid)[0] - before) * 1e6 / load.requests)
        for name in load.peers:
            self.add_rates(load.name, name, (found[Ours.name], found[name]), load.aims.get(name))
        self.rows.append(Row(f"{load.name}: CPU time", "µs", cpu_us[Ours.name],
                             valkey_loads.FROM_MEMORY, cpu_us[valkey_loads.FROM_MEMORY],
                             load.cpu_aim))

    def measure_recovery(self, systems):
        """Ours beside etcd, which is too slow to be given more keys."""
        self.say(f"{KEYS:,} keys, restarts and fail-overs")
        for system in systems.values():
            system.fill(KEYS)
        taken = {name: [recovery.restart(system) for _ in range(RESTARTS)]
                 for name, system in systems.items()}
        self.beside(f"restart with {KEYS:,} keys", "s", taken)
        taken = {name: [] for name in systems}
        for number in range(self.rounds):
            for name, system in systems.items():
                taken[name].append(recovery.failover(system, number) * 1000)
        self.beside("fail-over", "ms", taken, 0.5)

    def beside(self, work, unit, taken, aim=None):
        """A row of what ours and at most one peer took."""
        theirs = [name for name in taken if name != Ours.name]
        self.rows.append(Row(work, unit, taken[Ours.name], "".join(theirs),
                             taken[theirs[0]] if theirs else [], aim))

    def prepare(self, systems):
        """Fills and warms all of them; where they are."""
        self.say(f"{KEYS:,} keys for each")
        ours = systems[Ours.name]
        quorum = ours.create_quorum()
        ours.ready()
        for keyspace in ("main", "fast", "quorum"):
            ours.fill(KEYS, keyspace)
        at = {"quorum": str(quorum), "nodes": tuple(str(ours.port(node)) for node in NODES)}
        if Redis.name in systems:
            systems[Redis.name].fill(KEYS)
            at["redis"] = str(systems[Redis.name].port(1))
        if Etcd.name in systems:
            etcd = systems[Etcd.name]
            etcd.fill(KEYS)
            at["etcd"] = str(etcd.port(etcd.leader()))
        if ZooKeeper.name in systems:
            at["zookeeper"] = tuple(str(systems[ZooKeeper.name].port(node)) for node in NODES)
            for op in ("fill", "set", "get"):
                measure(zk_load(at["zookeeper"], op, WARM_UP))
        leader = ours.leader()
        return Places(leader=str(ours.port(leader)), follower=str(ours.port(leader % 3 + 1)),
                      http=str(ours.port(leader) + 2000), **at)

    def measure_works(self, systems, at):
        listed = works(at, self.names)
        found = {}  # by command: one run of a peer stands beside all works that it is measured for
        for number in range(1, self.rounds + 1):
            self.say(f"round {number} of {self.rounds}")
            for command in unique(listed):
                found.setdefault(tuple(command), []).append(measure(command))
        for work in listed:
            ours = found[tuple(work.ours)]
            theirs = found[tuple(work.theirs)] if work.peer else []
            unit = "/s" if work.of == "rate" else "ms"
            p50 = [statistics.median(one.p50 for one in side) for side in (ours, theirs) if side]
            self.rows.append(Row(work.name, unit, [getattr(one, work.of) for one in ours],
                                 work.peer, [getattr(one, work.of) for one in theirs], work.aim,
                                 tuple(p50) if unit == "/s" else ()))

    def measure_levels(self, at):
        self.say("levels, for the plot")
        found = {}
        for _ in range(LEVEL_ROUNDS):
            for panel, level, command in levels(at):
                for clients in CLIENTS:
                    found.setdefault((panel, level, clients), []).append(measure(command(clients)))
        for (panel, level, clients), runs in found.items():
            self.points.setdefault((panel, level), []).append((clients, Figures(
                *(statistics.median(getattr(one, name) for one in runs)
                  for name in ("rate", "p50", "p99")))))

    def measure_memory(self):
        for keys in self.key_counts:
            self.say(f"{keys:,} keys: memory, fill time and restarts")
            rounds = [list(self.memory_round(keys)) for _ in range(min(self.rounds, LONG_ROUNDS))]
            for results in zip(*rounds, strict=True):
                work, unit, aim, taken = results[0]
                self.beside(work, unit,
                            {name: [one[-1][name] for one in results] for name in taken}, aim)

    def memory_round(self, keys):
        """On new servers. Yields each row's workload, unit, aim, and results by system."""
        redis_bytes, redis_fill = {}, {}
        with self.up(Redis) as systems:
            for name, system in systems.items():
                grown, redis_fill[name] = self.growth(system, keys)
                redis_bytes[name] = grown[1]
        work = f"memory of a key (16 + 64 bytes), {keys:,} keys, "
        with self.up(Ours) as systems:
            grown, seconds = self.growth(systems[Ours.name], keys, "main")
            restart = recovery.restart(systems[Ours.name])
        for what, size in (("leader", grown["leader"]), ("largest node", max(grown.values()))):
            yield f"{work}ordered keyspace, {what}", "bytes", 1.0, {Ours.name: size, **redis_bytes}
        files = [("RDB file", (), 1.0)]
        if keys <= MANY:
            files.append(("append-only file", recovery.APPEND_ONLY, None))
            with self.up(Ours) as systems:
                grown, _ = self.growth(systems[Ours.name], keys, "fast")
            yield (f"{work}leaderless keyspace, largest node", "bytes", 1.0,
                   {Ours.name: max(grown.values()), **redis_bytes})
        yield f"fill with {keys:,} keys", "s", None, {Ours.name: seconds, **redis_fill}
        for what, flags, aim in files:
            taken = {Ours.name: restart}
            if Redis in self.peers:
                with contextlib.closing(Redis(0, flags)) as redis:
                    redis.fill(keys)
                    redis.save()
                    taken[Redis.name] = recovery.restart(redis)
            yield f"restart with {keys:,} keys; Redis loads its {what}", "s", aim, taken

    @staticmethod
    def growth(system, keys, *keyspace):
        """Fills a system. Returns the resident bytes per key, by node and for the leader, and the
        seconds that filling took."""
        before = system.resident()
        start = time.monotonic()
        system.fill(keys, *keyspace)
        seconds = time.monotonic() - start
        after = settled(system)
        grown = {node: (after[node] - before[node]) / keys for node in after}
        return {**grown, "leader": grown[system.leader()]}, seconds


def settled(system):
    """Resident bytes once they change no more: what was only on its way is gone then."""
    last, now = {}, system.resident()
    while any(abs(now[node] - last.get(node, 0)) > now[node] // 100 for node in now):
        time.sleep(SETTLED)
        last, now = now, system.resident()
    return now


def unique(listed):
    """The commands of the works, each once, ours before or after the peer's that it is beside."""
    commands = []
    for work in listed:
        for command in (work.ours, work.theirs):
            if command and command not in commands:
                commands.append(command)
    return commands


# --- what is told of it ---------------------------------------------------------------------------


def first(pattern, text):
    found = re.search(pattern, text)
    return found[1] if found else "unknown"


def output(*command):
    done = subprocess.run(command, capture_output=True, text=True, check=False, cwd=ROOT)
    return done.stdout.strip()


def circumstances(run):
    with open("/proc/cpuinfo", encoding="utf-8") as file:
        model = first(r"model name\s*: (.*)", file.read())
    # An earlier run with --write has changed the pages, but not the program.
    changed = output("git", "status", "--porcelain", "--untracked-files=no", "--",
                     ":!docs", ":!*.md")
    return {
        "date": time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime()),
        "commit": output("git", "rev-parse", "--short", "HEAD") + (" (changed)" if changed else ""),
        "cores": os.cpu_count(), "cpu": model, "kernel": platform.release(),
        "file_system": output("df", "--output=fstype", "build").splitlines()[-1],
        "load_average_before": run.load_average, "rounds": run.rounds,
        "seconds": round(time.monotonic() - run.began),
        "versions": {system.name: system.version() for system in (Ours, *run.peers)},
        "left_out": run.left_out}


def number(value, unit):
    text = {"/s": f"{value:,.0f}/s", "bytes": f"{value:,.0f} B", "s": f"{value:.2f} s",
            "µs": f"{value:.2f} µs",
            "ms": f"{value:,.0f} ms" if value >= 100 else f"{value:.2f} ms"}
    return text[unit]


def cells(row):
    """work, ours, its p50, the peer, theirs, its p50, the ratio, the aim, whether it is reached"""
    p50 = [f"{one:.2f} ms" for one in row.p50] + ["", ""]
    ratio = aim = theirs = ""
    if row.theirs:
        theirs = number(statistics.median(row.theirs), row.unit)
        ratios = row.ratios()
        ratio = f"{row.ratio():.2f} ({min(ratios):.2f}..{max(ratios):.2f})"
    if row.aim is not None:
        aim = f"{'≥' if row.unit == '/s' else '≤'} {row.aim:g}"
    return [row.work, number(statistics.median(row.ours), row.unit), p50[0], row.peer, theirs,
            p50[1] if row.theirs else "", ratio, aim, row.reached()]


HEAD = ["Workload", "kvorum", "p50", "Compared with", "Result", "p50", "Ratio", "Aim", "Reached"]


def table(rows):
    """For a terminal."""
    lines = [HEAD, *map(cells, rows)]
    widths = [max(len(line[column]) for line in lines) for column in range(len(HEAD))]
    return "\n".join("  ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True))
                     .rstrip() for line in lines)


def stamp(told):
    """Yields the lines that say when, where and with what the run was made."""
    busy = ": the machine was not idle" if told["load_average_before"] > BUSY else ""
    versions = ", ".join(f"{name} {version}" for name, version in told["versions"].items())
    yield (f"{told['date']}, commit {told['commit']}, {versions}; {told['cores']} cores "
           f"({told['cpu']}), {told['file_system']}; load average before "
           f"the run {told['load_average_before']:.2f}{busy}. Rounds: {told['rounds']}.")
    if told["left_out"]:
        yield f"Not installed there, so left out: {', '.join(told['left_out'])}."


def lines_of_page(run, part):
    """Yields the Markdown of one part's section."""
    if part == "tail":
        yield from (*tail.table(run.tail), "", *tail.notes(run.tail), "")
        yield "![Median and maximum latency of each 100 ms](../images/tail.svg)"
        return
    yield from page_tables.table(part, [cells(row) for row in run.parts[part]])
    if part == "peers":
        yield ""
        yield "![Throughput and p99 latency of each consistency level](../images/levels.svg)"


def replaced(text, name, lines):
    """The text with these lines between its marks `<!-- name -->` and `<!-- end -->`."""
    begin = f"<!-- {name} -->\n"
    head, rest = text.split(begin)
    return head + begin + "\n" + "\n".join(lines) + "\n\n" + rest[rest.index("<!-- end -->"):]


def write_text(path, text):
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)


def write_page(run, told):
    """Replaces the sections and plots of the parts that ran."""
    with open(PAGE, encoding="utf-8") as file:
        text = replaced(file.read(), "stamp", stamp(told))
    for part in run.parts:
        text = replaced(text, part, lines_of_page(run, part))
    write_text(PAGE, text)
    readme_figures.write()
    if run.points:
        write_text(os.path.join(IMAGES, "levels.svg"), plot.svg(run.points))
    if run.tail:
        write_text(os.path.join(IMAGES, "tail.svg"), tail.svg(run.tail))


def write_json(run, told, path):
    out = {**told, "rows": [{**dataclasses.asdict(row), "ratios": row.ratios()}
                            for row in run.all_rows()],
           "tail": run.tail and dataclasses.asdict(run.tail),
           "levels": [{"op": op, "level": level, "clients": clients, **dataclasses.asdict(figures)}
                      for (op, level), points in run.points.items()
                      for clients, figures in points],
           "commands": {work.name: [shown(command) for command in (work.ours, work.theirs)
                                    if command] for work in works(Places(), run.names)},
           "valkey_commands": {load.name: shown(load.arguments("PORT", "SHA", int(load.eventual)))
                               for load in valkey_loads.LOADS}}
    with open(path, "w", encoding="utf-8") as file:
        json.dump(out, file, indent=2)
        file.write("\n")


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--json")
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--keys", type=int, nargs="+", default=[MANY, 10 * MANY])
    for part in ("valkey", "waitaof", "tail", "memory"):
        parser.add_argument(f"--{part}", action="store_true")
    parser.add_argument("--others", action="store_true", dest="peers")
    options = parser.parse_args()
    chosen = [part for part in PARTS if getattr(options, part, False)]
    needed = [peer for peer in PEERS if any(peer in PARTS[part] for part in chosen or PARTS)]
    run = Run(options.rounds, needed, options.keys)
    if chosen and run.left_out:
        sys.exit(1)
    run.go(chosen or [part for part in PARTS if Valkey in run.peers or Valkey not in PARTS[part]])
    told = circumstances(run)
    if run.all_rows():
        print(table(run.all_rows()))
    if run.tail:
        print("", "Latency in ms:", *tail.table(run.tail), *tail.notes(run.tail), sep="\n")
    if options.json:
        write_json(run, told, options.json)
    if options.write:
        write_page(run, told)


if __name__ == "__main__":
    main()
