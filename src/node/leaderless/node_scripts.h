// The scripts and functions that this node's clients can run in leaderless keyspaces. They are
// those of its copy of the catalog (kv/script_catalog.h) and of a cache of its own, so an isolated
// node keeps serving them. ScriptSharing has another instance for ordered keyspaces.
#pragma once

#include <cstdint>
#include <optional>

#include "kv/scripts.h"
#include "model/command.h"
#include "model/reply.h"
#include "node/cluster/metadata_group.h"
#include "node/options.h"

namespace kvorum::node {

class NodeScripts {
 public:
  NodeScripts(const Options& options, MetadataGroup& meta) : options_(options), meta_(meta) {}

  // Caches the text of EVAL. For EVALSHA and FCALL, appends the text that it names to `sources`
  // (script_sources.h), unless that is unknown or already there. Fails if the text of EVAL is
  // invalid.
  Result<void> add_source(const Command& script, Bytes& sources);
  // Caches the text of SCRIPT LOAD. Returns whether the catalog lacks it and can take it now, so
  // that the client should wait for the other nodes. Otherwise, answer() does the rest.
  bool prepare_load(ByteView text);
  // Answers a command for which is_script_lookup() holds.
  void answer(const Command& command, WallMs now, ReplyWriter& reply);
  SharedBytes find(ByteView id);
  // Caches the text without compiling it.
  void keep_unchecked(const Bytes& id, ByteView text);

 private:
  kv::Scripts& cache();
  // Returns the text's SHA-1.
  Result<Bytes> keep(ByteView text);
  void load(ByteView text, ReplyWriter& reply);

  const Options& options_;
  MetadataGroup& meta_;
  std::optional<kv::Scripts> cache_;
  std::int64_t flushed_at_ = 0;  // the catalog's, when the cache was last used
  Version last_use_;
};

}  // namespace kvorum::node
