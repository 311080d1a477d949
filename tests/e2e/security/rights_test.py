"""Whatever a user says, in whatever words: keys outside its patterns stay as they are, and no reply
tells of their values."""
# Test group: check

import base64
import http.client
import random
import unittest
from urllib.parse import quote

from redis_api import redis_commands as commands
from harness import ClusterTest, RespError, wait_for

# Of the keys of each kind, and what a user may do with them. The values of the last two are told
# nowhere, and the rows of the middle two never change.
AREAS = ("in:", "ro:", "out:", "wo:")
RULES = ("on", ">pw", "nocommands", "+@all", "-@admin", "-kv.dump", "~in:*", "%R~ro:*", "%W~wo:*")
HIDDEN = "hidden"
KEYS = set(commands.ALL_KEYS) | {key for keys in commands.KEYS.values() for key in keys} | {"zl"}
PATTERNS = ("t*", "h*->a", "h*->b", "nosort")
RUN = "return redis.pcall(unpack(ARGV))"
LIBRARY = ("#!lua name=run\n"
           "local function run(keys, args) return redis.pcall(unpack(args)) end\n"
           "redis.register_function{function_name='run_ro', callback=run, flags={'no-writes'}}\n"
           "redis.register_function('run', run)")


def fill(connection, area):
    """A value of each type under the keys that the random commands use."""
    for index in "12":
        hidden = f"{HIDDEN}-{area}{index}"
        for line in (("SET", "t", hidden), ("HSET", "h", "a", hidden, "b", hidden),
                     ("SADD", "s", hidden, "a"), ("RPUSH", "l", hidden, hidden),
                     ("ZADD", "z", 1, hidden, 2, "a"), ("PFADD", "p", hidden),
                     ("GEOADD", "g", 1, 2, hidden)):
            connection.ask(line[0], area + line[1] + index, *line[2:])


def texts(reply):
    if isinstance(reply, list):
        for item in reply:
            yield from texts(item)
    else:
        yield str(reply)


class Rights(ClusterTest):
    nodes = 1

    def setUp(self):
        super().setUp()
        self.admin = self.cluster.connect(1)
        self.addCleanup(self.admin.close)
        wait_for(lambda: int(self.cluster.status(1)["cluster-version"]) >= 5, "rights in scripts")
        self.admin.ask("FUNCTION", "LOAD", "REPLACE", LIBRARY)
        self.admin.ask("KV.ONCE", "OPEN", 7)

    def closed_rows(self):
        """All that the user may not write, with versions and deadlines."""
        rows = self.cluster.ask(self.cluster.replicas()[0], "KV.DUMP")
        return [row for row in rows if row[0].startswith(("ro:", "out:"))]

    def line(self, rng):
        """A random command on keys of all areas, in whatever may stand around it."""
        def area():
            return rng.choice(("in:", "in:", *AREAS))

        words = [area() + word if word in KEYS or word in PATTERNS else word
                 for word in map(str, commands.make(rng, list(commands.TEMPLATES)))]
        around = rng.choice(((), (), (), ("EVAL", RUN, 0), ("EVAL_RO", RUN, 0), ("FCALL", "run", 0),
                             ("FCALL_RO", "run_ro", 0), ("KV.AT", "prefix"), ("KV.RECEIPT",),
                             ("KV.IF", 0), ("KV.ONCE", 7, rng.randrange(1, 10**9)), ("MULTI",)))
        if around == ("MULTI",):
            return [around, words, ("EXEC",)]
        if rng.random() < 0.02:
            words = [rng.choice(("KV.GET", "KV.SEARCH", "DUMP", "WATCH", "OBJECT", "MEMORY")),
                     *rng.choice(((), ("USAGE",), ("ENCODING",))), area() + "t1"]
        return [(*around, *words)]

    def http(self, rng, client):
        key = rng.choice(AREAS) + rng.choice(("t1", "h1", "l2", "z1", ""))
        method, path, body = rng.choice((
            ("GET", f"/v1/kv/{quote(key, safe='')}", None),
            ("DELETE", f"/v1/kv/{quote(key)}", None),
            ("PUT", f"/v1/kv/{quote(key)}", "x"), ("GET", f"/v1/kv?prefix={quote(key)}", None),
            ("GET", "/v1/kv", None), ("GET", f"/get-prefix?key={quote(key)}", None),
            ("GET", f"/get?key={quote(key)}", None), ("DELETE", f"/delete?key={quote(key)}", None)))
        client.request(method, path, body,
                       {"Authorization": "Basic " + base64.b64encode(b"bob:pw").decode()})
        return client.getresponse().read().decode("utf-8", "replace")

    def find_hole(self, *rules, seed=1, count=6000):
        """What a user with these rules, beside the usual ones, came to see or change: a text."""
        rng = random.Random(seed)
        self.admin.ask("FLUSHALL")
        for area in AREAS:
            fill(self.admin, area)
        self.admin.ask("ACL", "SETUSER", "bob", "reset", *RULES, *rules)
        before = self.closed_rows()
        allowed = 0
        web = http.client.HTTPConnection("127.0.0.1", self.cluster.port(1) + 2000)
        self.addCleanup(web.close)
        with self.cluster.connect(1) as bob:
            bob.ask("AUTH", "bob", "pw")
            for number in range(count):
                said = []
                lines = self.line(rng)
                for line in lines:
                    try:
                        said.append(bob.ask(*line))
                        allowed += 1
                    except RespError as error:
                        said.append(str(error))
                if number % 10 == 0:
                    said.append(self.http(rng, web))
                for text in texts(said):
                    if HIDDEN + "-out" in text or HIDDEN + "-wo" in text:
                        return f"{lines} told {text}"
                if number % 50 == 0 and self.closed_rows() != before:
                    return f"a row has changed, by {lines} or shortly before"
        self.assertGreater(allowed, count / 4)
        self.assertEqual(self.closed_rows(), before)
        return None

    def test_nothing_leads_out_of_the_patterns(self):
        self.assertIsNone(self.find_hole())

    def test_a_hole_would_show(self):
        for hole in ("(%R~out:* ~in:* +copy)", "(%W~out:* ~in:* +zunionstore)"):
            self.assertIsNotNone(self.find_hole(hole, count=30_000), hole)


if __name__ == "__main__":
    unittest.main(verbosity=2)
