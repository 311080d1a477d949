// The script texts that this node's clients have sent, and the lookup of a text by its SHA-1. The
// cache is not replicated, so an isolated node keeps serving it. SCRIPT FLUSH empties it.
#pragma once

#include <boost/container/flat_set.hpp>
#include <cstdint>
#include <map>
#include <optional>

#include "kv/commands/scripts.h"
#include "model/reply.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/resources/memory_budget.h"

namespace kvorum::node {

// Its limits are those of a partition's cache. All IDs are in lower case.
class ScriptCache final : public MemoryUser {
 public:
  ScriptCache(const Options& options, MetadataGroup& meta) : options_(options), meta_(meta) {}

  // Null if the cache lacks the text.
  SharedBytes find_kept(const Bytes& id);
  // Also searches the catalog and this node's replicas.
  SharedBytes find(const Bytes& id);
  // For a text of at most kv::Scripts::kLongest bytes. Forgets which partitions have the script,
  // because clients send EVAL after NOSCRIPT.
  void keep(const Bytes& id, ByteView text);

  // Changes with each SCRIPT FLUSH.
  std::int64_t generation() const { return meta_.machine().scripts().catalog_state().flushed_at; }
  void note_cached_in(const Bytes& id, PartitionId partition);
  bool is_cached_in(const Bytes& id, PartitionId partition);
  void forget_partitions(const Bytes& id);

  // These three serve leaderless keyspaces. The first caches the text of EVAL, and fails if that is
  // invalid. For EVALSHA and FCALL, it appends a known text to `sources` (sources.h), once.
  Result<void> add_source(const Command& script, Bytes& sources);
  // Caches the text of SCRIPT LOAD. Returns whether the catalog lacks it and can take it now, so
  // that the client should wait for the other nodes. Otherwise, answer() does the rest.
  bool prepare_load(ByteView text);
  // Answers a command for which is_script_lookup() holds.
  void answer(const Command& command, WallMs now, ReplyWriter& reply);

  std::size_t memory_bytes() const override { return bytes_; }

 private:
  struct Entry {
    SharedBytes text;  // null if only `cached_in` is known
    bool is_compiled = false;
    boost::container::flat_set<PartitionId> cached_in;
    std::uint64_t last_use = 0;
    std::size_t bytes = 0;
  };

  // Resolves names in the catalog and in this node's replicas.
  kv::Scripts& replicated();
  // As find(), but not the texts that only ordered keyspaces have seen, which may be invalid.
  SharedBytes find_valid(const Bytes& id);
  // Caches a valid text, and returns its SHA-1.
  Result<Bytes> compile(ByteView text);
  void load(ByteView text, ReplyWriter& reply);
  Entry* use(const Bytes& id);
  // Accounts for a new or changed entry, and evicts the least recently used ones.
  void charge(Entry& entry);

  const Options& options_;
  MetadataGroup& meta_;
  std::optional<kv::Scripts> replicated_;
  std::map<Bytes, Entry> entries_;
  std::int64_t generation_ = 0;  // of the entries
  std::uint64_t uses_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace kvorum::node
