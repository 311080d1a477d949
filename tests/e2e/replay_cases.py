"""For each rule of src/kv/legacy/rules.h, commands whose result depends on it.

tests/released/make.py runs a case with its release, and leaves the commands in the log. A case ends
in a read, which must return the same after the replay as it did there. It must return something
else after this program has run the commands itself, or the case would prove nothing.
"""

import shlex
import struct

from harness import Connection, RespError

# Release 0.2.0 logged the script, not its effects, so this stores a reply at each replay.
STORE = "redis.call('SET', KEYS[1], cmsgpack.pack(redis.pcall(unpack(ARGV))))"
ELSEWHERE = "on another connection: "
CALL = "redis.call(unpack(ARGV))"
PLACES = "GEOADD places " + " ".join(f"{x} {y} p{x}{y}" for x in range(-2, 3) for y in range(-2, 3))


def rdb_payload(body, version):
    data, crc = body + struct.pack("<H", version), 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (crc & 1) * 0x95AC9329AC4BC9B5
    return data + struct.pack("<Q", crc)


def stored_reply(key, command, *before):
    return [*before, ["EVAL", STORE, 1, key, *shlex.split(command)], ["GET", key]]


def evaluated(key, expression):
    return [["EVAL", f"redis.call('SET', KEYS[1], tostring({expression}))", 1, key], ["GET", key]]


def entries(key, count):
    return [f"XADD {key} {number}-1 a b" for number in range(1, count + 1)]


def library(number):
    return f"#!lua name=l{number}\nredis.register_function('f{number}', function() return 1 end)"


# Rule: (release, commands). They run in this order on one connection, and may fail.
CASES = {
    "flushes_absent_keys": ("0.3.0", [
        "SELECT 2", "WATCH absent", "FLUSHDB", "MULTI", "SET flushed ran", "EXEC",
        "GET flushed"]),
    "rewrites_unchanged_bits": ("0.3.0", [
        "SETBIT bit 0 1", "WATCH bit", ELSEWHERE + "SETBIT bit 0 1", "MULTI", "SET rewritten ran",
        "EXEC", "GET rewritten"]),
    "keeps_strings_dense": ("0.3.0", ["SETRANGE sparse 300000 x", "MEMORY USAGE sparse"]),
    "keeps_sketches_dense": ("0.2.0", ["PFADD sketch a", "STRLEN sketch"]),
    "keeps_strings_flat": ("0.2.0", [
        "SETRANGE flat 300000 x", "APPEND flat y", "MEMORY USAGE flat"]),
    "restores_strings_dense": ("0.2.0", [
        "SETBIT bitmap 800000 1",
        ["EVAL", "redis.call('RESTORE', 'zeros', 0, redis.call('DUMP', 'bitmap'))", 0],
        "MEMORY USAGE zeros"]),
    "the frozen engine": ("0.2.0", evaluated("engine", "type(string.dump)")),
    "libraries of one keyspace": ("0.2.0", [
        ["FUNCTION", "LOAD", "#!lua name=own\nredis.register_function('own', function() "
                             "return redis.call('INCR', 'calls') end)"],
        "SELECT 2", "FCALL own 0", "GET calls"]),
    "has_fixed_code_limits": ("0.3.0", [
        *(["FUNCTION", "LOAD", library(number)] for number in range(257)),
        "FUNCTION LIST LIBRARYNAME l25?"]),
    "lacks_rdb_payloads": ("0.2.0", stored_reply("payload", "DUMP dumped", "SET dumped value")),
    # An empty stream of Redis 6, whose last ID and whose group are at 5-0.
    "leaves_entries_read_unknown": ("0.3.0", [
        ["RESTORE", "old-stream", 0, rdb_payload(b"\x0f\0\0\5\0\1\1g\5\0\0\0", 9)],
        ["EVAL", "return redis.call('XINFO', 'GROUPS', 'old-stream')[1][10]", 0]]),
    "trims_unaligned_batches": ("0.3.0", [
        *entries("unaligned", 250), "XTRIM unaligned MAXLEN 220", "XTRIM unaligned MAXLEN ~ 100",
        "XLEN unaligned"]),
    "has_fixed_trim_batches": ("0.3.0", [
        "CONFIG SET stream-node-max-entries 10", *entries("batches", 150),
        ["EVAL", CALL, 0, "XTRIM", "batches", "MAXLEN", "~", 20], "XLEN batches"]),
    "wraps_delivery_count": ("0.3.0", [
        "XADD jobs 1-1 a b", "XGROUP CREATE jobs g 0", "XREADGROUP GROUP g c STREAMS jobs >",
        f"XCLAIM jobs g c 0 1-1 RETRYCOUNT {2**63 - 1}", "XCLAIM jobs g c 0 1-1",
        ["EVAL", "return redis.call('XPENDING', 'jobs', 'g', '-', '+', 1)[1][4] > 0", 0]]),
    "lacks_bitop_set_operators": ("0.3.0", [
        "MSET left 3 right 1", "BITOP DIFF difference left right", "GET difference"]),
    "lacks_redis8_options": ("0.3.0", ["XADD kept KEEPREF 1-1 a b", "XLEN kept"]),
    "lacks_georadius_store": ("0.2.0", stored_reply(
        "radius", "GEORADIUS places 0 0 1 km STORE near", PLACES)),
    "checks_geo_syntax_late": ("0.2.0", stored_reply("distance", "GEODIST places p00 p11 yd x")),
    "orders_places_by_score": ("0.2.0", stored_reply(
        "found", "GEOSEARCH places FROMLONLAT 0.5 0.5 BYRADIUS 300 km")),
    "ignores_copy_database_number": ("0.2.0", stored_reply("copied", "COPY a b DB x")),
    "lacks_scan_novalues": ("0.2.0", stored_reply(
        "scanned", "HSCAN fields 0 NOVALUES", "HSET fields a 1")),
    "omits_range_in_count_error": ("0.2.0", stored_reply(
        "repeated", "HRANDFIELD fields -99999999999")),
    "lacks_object_freq": ("0.2.0", stored_reply("frequency", "OBJECT FREQ absent")),
    "lacks_help_subcommands": ("0.2.0", stored_reply("help", "OBJECT NO absent")),
    "prints_long_scores": ("0.2.0", stored_reply("score", "ZSCORE tenth m", "ZADD tenth 0.1 m")),
    "aggregates_in_argument_order": ("0.2.0", [
        "ZADD three 0.1 m 0 x 0 y", "ZADD two 0.2 m 0 x", "ZADD one 0.3 m",
        "ZUNIONSTORE sums 3 three two one", "ZCOUNT sums (0.6 +inf"]),
    "leaves_sets_unsorted": ("0.2.0", [
        "SADD members 10 9 b a 100 c", "SORT members BY nosort STORE unsorted",
        "LRANGE unsorted 0 -1"]),
    "lacks_invalidobj_error": ("0.2.0", stored_reply(
        "counted", "PFCOUNT corrupt", ["SET", "corrupt", b"HYLL\1\0\0\0\0\0\0\0\0\0\0\x80\0"])),
}

# These select how a value is stored. MEMORY USAGE shows that, but not with the same number in every
# release, so only the digest can compare the replay with the release.
REPRESENTATIONS = {"keeps_strings_flat", "keeps_strings_dense",  "restores_strings_dense"}

# No small sample can show these.
WITHOUT_CASE = {
    "keeps_collections_packed": "every release that had collections set its flag",
    "restores_strings_of_any_size": "it needs a max_value_bytes that was lowered later",
    "runs_on_every_replica": "it only keeps the leader from evaluating what the frozen engine runs",
    "ignores_script_catalog": "it only spares a wait, and changes a reply that KV.ONCE stores",
    "fits_one_entry": "it needs an entry of 512 MiB",
    "estimates_reply_size": "it needs a command at the memory limit",
    "omits_memory_setting": "it needs a command at the memory limit",
    "matches_function_case": "only KV.ONCE stores that reply, and forgets it long before a test",
    "prints_exponents_by_magnitude": "the same",
    "overtakes_due_fields": "it needs more than 8,192 fields that are due at once",
    "invents_idle_time": "it changes only a reply, and the samples have no such command",
    "has_first_feed_rules": "only 0.8.0 logged by them, and its sample has no trimmed one",
}


def send(connection, command):
    """An error is returned as its code."""
    connection.send(*(shlex.split(command) if isinstance(command, str) else command))
    reply = connection.read()
    return {"error": str(reply).split()[0]} if isinstance(reply, RespError) else reply


def run_case(connection, rule):
    for command in ["SELECT 0", *CASES[rule][1][:-1]]:
        if str(command).startswith(ELSEWHERE):
            with Connection(connection.sock.getpeername()[1]) as other:
                send(other, command.removeprefix(ELSEWHERE))
        else:
            send(connection, command)


def read_case(connection, rule):
    commands = CASES[rule][1]
    selects = [one for one in commands if isinstance(one, str) and one.startswith("SELECT")]
    send(connection, ["SELECT 0", *selects][-1])
    return send(connection, commands[-1])
