// What a leaderless request answers, from the core's results or rows.
#pragma once

#include <boost/container/small_vector.hpp>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "dynamo/core.h"
#include "model/clock_offset.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "model/reply.h"

namespace kvorum::node {

// The command as a whole: nothing, if every key's request is done. With several keys it is unknown
// as soon as some may have been written; definite only if none was.
std::optional<Error> failure_of(const Command& command, std::span<const dynamo::Result> results);

struct ReadRow {
  const dynamo::Row* row = nullptr;
  WallMs time;  // by which it has expired or not
};

// A read's answer. `rows`: one per key of the command, in order. Where siblings stand beside one
// another, GET and MGET give an array of them; what tells of one value tells of the newest.
void reply_rows(const Command& command, std::span<const ReadRow> rows, ClockOffset offset,
                ReplyWriter& reply);
// A write's.
void reply_written(const Command& command, std::span<const dynamo::Result> results,
                   ReplyWriter& reply);

// Those of the row that a reader sees, newest first.
using LiveSiblings = boost::container::small_vector<const dynamo::Sibling*, 4>;
LiveSiblings live_siblings(const dynamo::Row& row, WallMs now);
// How many there are, and the newest of them; null: none.
struct Live {
  std::size_t count = 0;
  const dynamo::Sibling* newest = nullptr;
};
Live look(const dynamo::Row& row, WallMs now);

// [[value, version, deadline ms or -1, "live" or "deleted"], ...]. `with_vector` appends the key's
// version vector to each sibling, as an array with the highest version seen from each writer.
void reply_siblings(const dynamo::Row& row, ClockOffset offset, ReplyWriter& reply,
                    bool with_vector = false);

// KV.DIGEST over those of the partitions that `core` holds.
void reply_digest(const dynamo::Core& core, const std::vector<PartitionId>& partitions,
                  ReplyWriter& reply);
inline constexpr std::uint32_t kScannedPartitions = 16;  // by one SCAN, at most
// SCAN, which begins at its cursor and ends before the next partition that is not here. The cursor
// has the partition's ordinal in its upper 16 bits and a range of its table below, so it is good at
// any node that holds it.
void read_rows(const dynamo::Core& core, const Keyspace& keyspace, const Command& command,
               WallMs now, ClockOffset offset, ReplyWriter& reply);
// A read of a walk (walk.h). Or else nothing is replied: these keys' values are on the disk alone.
std::vector<Bytes> walk_rows(const dynamo::Core& core, const Keyspace& keyspace,
                             PartitionId partition, Command command, WallMs now, ClockOffset offset,
                             ReplyWriter& reply);
bool has_live_key(const dynamo::Table& table, ByteView key, WallMs now);
// Whether a key that exists on each replica can be gone once their records are merged: each may
// have removed what the others still have.
inline bool removals_add_up(const Keyspace& keyspace) {
  return keyspace.conflict == Conflict::kMerge || keyspace.conflict == Conflict::kSiblings;
}
// Which of the keyspace's partitions, from 0, the cursor of a SCAN names.
std::uint32_t scan_ordinal(const Command& command);
// The cursor at which that partition begins, and the highest one from which a SCAN finds the key.
std::uint64_t scan_cursor(std::uint32_t ordinal);
std::uint64_t scan_cursor(const Keyspace& keyspace, ByteView key);

}  // namespace kvorum::node
