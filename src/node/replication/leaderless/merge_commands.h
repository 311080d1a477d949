// Which commands a keyspace with conflict=merge serves, and what they do to a record.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/error.h"
#include "dynamo/merge/record.h"
#include "kv/commands/strings/write_options.h"
#include "model/command.h"
#include "model/commands/table.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/version.h"

namespace kvorum::node {

// That of the command's row, unless its arguments select another one.
cmd::Merge merge_action_of(const Command& command);
inline bool has_action(cmd::Merge merge) { return merge < cmd::Merge::kNone; }

// What a command needs besides conflict=merge, or what a keyspace offers. Each includes the
// earlier ones. Every such keyspace offers kBlocks, which are transactions.
enum class MergeFeatures : std::uint8_t { kBasic, kBlocks, kLocalConditions };
inline MergeFeatures merge_features(const Keyspace& keyspace) {
  return keyspace.local_conditions ? MergeFeatures::kLocalConditions : MergeFeatures::kBlocks;
}
// The counterpart of check_leaderless(). Returns what the command needs.
Result<MergeFeatures> check_merge(const Command& command, MergeFeatures offered);
// The same for a command of a transaction or script.
Result<MergeFeatures> check_nested_merge(const Command& command, MergeFeatures offered);
// Whether a node answers it from its own scripts and functions (node/replication/scripts/cache.h).
bool is_script_lookup(const Command& command);

// Empty if the command names no key, or several.
std::optional<ByteView> only_key_of(const Command& command);
// Of a command that has one.
inline ByteView key_of(const Command& command) {
  const bool is_first = command.op == Op::kCall ? !cmd::spec_of(command).has(cmd::kMovableKeys)
                                                : command.op != Op::kAsk;
  return is_first ? command.args[0] : only_key_of(command).value_or("");
}
// The type that the command works on; kNone: any.
dynamo::ValueType merge_type_for(const Command& command);

// Of ZADD and GEOADD; other commands have none.
kv::ScoreOptions score_options_of(const Command& command);

using ElementNames = boost::container::small_vector<ByteView, 4>;
// Appends the elements of a collection that the command names, each once. False if it may use
// other ones too.
bool add_named_elements(const Command& command, ElementNames& names);

}  // namespace kvorum::node
