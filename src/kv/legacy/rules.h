// The rules for log entries of releases 0.2.0 to 0.8.0 that a node has yet to replay. An entry must
// have the same effect and reply whenever it is applied, so a change of behavior takes a new flag
// in the command, and a rule here for commands without that flag.
//
// Each function returns true if the command follows the old rule. Handlers ask these functions, and
// never test the flags themselves.
#pragma once

#include "model/command.h"

namespace kvorum::kv::legacy {

// Only for the rules below, and only for the commands that mark_version6() marks.
inline bool predates_version6(const Command& command) { return !command.has(kVersion6); }
// The same for mark_version7(). The calls of a script follow the script.
inline bool predates_version7(const Command& command) { return !command.has(kVersion7); }

// Representations. They affect the digest.

// A collection stays in one buffer, and a write that would exceed the value size limit fails.
inline bool keeps_collections_packed(const Command& command) { return !command.has(kMayBeLarge); }

// A flat string is never converted to pages.
inline bool keeps_strings_flat(const Command& command) { return predates_version6(command); }

// A string is never made sparse, and cannot grow beyond the value size limit.
inline bool keeps_strings_dense(const Command& command) { return predates_version7(command); }

// A HyperLogLog is always stored in the dense encoding.
inline bool keeps_sketches_dense(const Command& command) { return predates_version6(command); }

// Transactions.

// A flush counts as a deletion of every key, present or not, and so aborts all watchers.
inline bool flushes_absent_keys(const Command& command) { return predates_version7(command); }

// SETBIT and BITFIELD count as a change of the key even if they leave it as it was.
inline bool rewrites_unchanged_bits(const Command& command) { return predates_version7(command); }

// Expiry.

// A run is applied even if its entry has left hash fields that are due. Now it is refused, and its
// node sends it again.
inline bool overtakes_due_fields(const RunHead& head) { return head.version < 21; }

// Change feeds.

// A group whose position is not the ID of an entry gets -GAP, and so does one that is set to 0
// after a trim. Claims skip or drop the pending entries that were trimmed. MAXBYTES is fixed.
inline bool has_first_feed_rules(const Command& command) { return !command.has(kFeedRules21); }

// Scripts.

// Every replica runs the command when it applies the entry; scripts use the frozen engine
// (kv/legacy/script.cc). Now the leader evaluates it, and logs its effects.
inline bool runs_on_every_replica(const Command& command) { return predates_version6(command); }

// Scripts and libraries are looked up only in the partition, not in the catalog of group 0.
inline bool ignores_script_catalog(const Command& command) { return predates_version6(command); }

// FCALL and the pattern of FUNCTION LIST are case-sensitive.
inline bool matches_function_case(const Command& command) { return predates_version7(command); }

// Loaded scripts are evicted like those of EVAL, no script or library above 1 MiB is kept, and at
// most 256 libraries are. Now only the memory that all loaded code takes is limited.
inline bool has_fixed_code_limits(const Command& command) { return predates_version7(command); }

// Effects and reply are limited to 64 MiB, because they cannot span a series of log entries. A
// command that wraps others is malformed if they take 512 MiB or more.
inline bool fits_one_entry(const Command& command) { return predates_version7(command); }

// DUMP and RESTORE.

// DUMP returns the format of kv/legacy/dump_payload.h, and RESTORE refuses Redis' format.
inline bool lacks_rdb_payloads(const Command& command) { return predates_version6(command); }

// RESTORE does not apply the value size limit to strings.
inline bool restores_strings_of_any_size(const Command& command) {
  return predates_version6(command);
}

// RESTORE stores all zeros of a string that is within the value size limit.
inline bool restores_strings_dense(const Command& command) { return !command.has(kRestoresSparse); }

// In a stream from Redis 6, which has no counters, entries-read of every group stays unknown.
inline bool leaves_entries_read_unknown(const Command& command) {
  return predates_version7(command);
}

// Arguments.

// Approximate trimming counts its batches from the stream's oldest entry, not from the first one
// that was ever added.
inline bool trims_unaligned_batches(const Command& command) { return predates_version7(command); }

// XADD and XTRIM do not carry stream-node-max-entries in number2.
inline bool has_fixed_trim_batches(const Command& command) { return predates_version7(command); }

// GEORADIUS and GEORADIUSBYMEMBER refuse STORE and STOREDIST.
inline bool lacks_georadius_store(const Command& command) { return predates_version6(command); }

// GEOSEARCH reports a repeated center or shape late, GEOADD leaves NX with XX to ZADD, and GEODIST
// checks its unit before its argument count. Now each of these is a syntax error at once.
inline bool checks_geo_syntax_late(const Command& command) { return predates_version6(command); }

// DIFF, DIFF1, ANDOR and ONE are syntax errors in BITOP.
inline bool lacks_bitop_set_operators(const Command& command) { return predates_version7(command); }

// COPY refuses DB without checking that its argument is a number.
inline bool ignores_copy_database_number(const Command& command) {
  return predates_version7(command);
}

// NOVALUES is a syntax error in HSCAN, SSCAN and ZSCAN.
inline bool lacks_scan_novalues(const Command& command) { return predates_version6(command); }

// FREQ is an unknown subcommand of OBJECT.
inline bool lacks_object_freq(const Command& command) { return predates_version6(command); }

// OBJECT IDLETIME returns 0 if the idle time is unknown.
inline bool invents_idle_time(const Command& command) { return !command.has(kChecksIdleTime); }

// The options that Redis 7.4 to 8.8 and Valkey 9 added to older calls are errors: NX and XX of
// HSETEX, NOSCORES, AGGREGATE COUNT, BYPOLYGON, BITCOUNT with a start but no end, the ID "+" and
// CLAIM in stream reads, and KEEPREF, DELREF, ACKED, IDMP and IDMPAUTO in XADD and XTRIM.
inline bool lacks_redis8_options(const Command& command) { return predates_version7(command); }

// Replies.

// Scores are printed by format_double(), not with the fewest digits that identify them.
inline bool prints_long_scores(const Command& command) { return predates_version6(command); }

// Scores are printed by format_shortest(), which chooses the notation by magnitude alone.
inline bool prints_exponents_by_magnitude(const Command& command) {
  return predates_version7(command);
}

// ZUNION and ZINTER aggregate their inputs in the order of the arguments, not from the smallest
// one, and ZINTER counts every weighted score that is NaN as 0.
inline bool aggregates_in_argument_order(const Command& command) {
  return predates_version7(command);
}

// Geospatial results that are not sorted by distance come in the order of their scores.
inline bool orders_places_by_score(const Command& command) { return predates_version7(command); }

// SORT of a set BY a constant keeps the set's own order.
inline bool leaves_sets_unsorted(const Command& command) { return predates_version7(command); }

// The error for an unknown subcommand of MEMORY or OBJECT lists the known ones instead of HELP.
inline bool lacks_help_subcommands(const Command& command) { return predates_version6(command); }

// The delivery count of a pending stream entry can pass 2^63 - 1, and is then reported as negative.
inline bool wraps_delivery_count(const Command& command) { return predates_version7(command); }

// The error for too many repeats in HRANDFIELD, SRANDMEMBER and ZRANDMEMBER does not start with
// Redis' "value is out of range".
inline bool omits_range_in_count_error(const Command& command) {
  return predates_version7(command);
}

// The error for a corrupt HyperLogLog starts with ERR instead of INVALIDOBJ.
inline bool lacks_invalidobj_error(const Command& command) { return predates_version6(command); }

// The error at the memory limit does not name its setting. Only for a command that has a limit.
inline bool omits_memory_setting(const Command& command) { return predates_version7(command); }

// Before cluster version 7, the memory limit counts a reply by formulas that miss some of its
// parts. Only for a command that has a limit.
inline bool estimates_reply_size(const Command& command) { return predates_version7(command); }

}  // namespace kvorum::kv::legacy
