// Lets EVALSHA follow EVAL into any partition, although each has its own script cache. This node
// keeps the text, and turns a connection's first EVALSHA for a partition into EVAL.
#pragma once

#include "model/command.h"
#include "model/keyspace.h"
#include "node/leaderless/node_scripts.h"
#include "node/ordered/partitions.h"
#include "node/session/session.h"

namespace kvorum::node {

class ScriptSharing {
 public:
  ScriptSharing(const Options& options, MetadataGroup& meta, const Partitions& partitions,
                const kv::ScriptDirectory& directory)
      : cache_(options, meta), partitions_(partitions), directory_(directory) {}

  // Elsewhere, partitions run one after the other and find the text in each other's replicas.
  static bool applies(const Keyspace& keyspace) {
    return keyspace.is_placed() || keyspace.partition_scope;
  }
  // The script may borrow its text until the next call.
  void prepare(Session& session, const Keyspace& keyspace, Command& script);

 private:
  void keep_text(Session& session, ByteView text);
  void attach_text(Session& session, const Keyspace& keyspace, Command& script);

  NodeScripts cache_;
  const Partitions& partitions_;
  const kv::ScriptDirectory& directory_;
  SharedBytes attached_;
};

}  // namespace kvorum::node
