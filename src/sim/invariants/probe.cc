#include "sim/invariants/probe.h"

#include <fmt/format.h>

#include "base/checksum.h"
#include "model/keyspaces/partitions.h"
#include "sim/engine/errors.h"

namespace kvorum::sim {
namespace {

// Returns false for -OOM.
bool expect_reply(Caller& caller, const Target& target, const Caller::Args& args, ByteView text) {
  caller.run_until(
      10s, [&] { return !has_code(caller.await(target, {"PING"}), ErrorCode::kNoKeyspace); });
  const auto reply = caller.insist(target, args);
  if (reply.text != text && !has_code(reply, ErrorCode::kOom)) {
    caller.cluster().fail(Failure::kSafety, "the cluster works",
                          fmt::format("node {} answers {} in '{}' with {}", target.node.value(),
                                      args.front(), target.keyspace, reply.text));
  }
  return !reply.is_error();
}

}  // namespace

std::string probe_key(const Keyspace& keyspace, PartitionId partition) {
  for (int i = 0;; ++i) {
    if (auto key = fmt::format("probe{}", i); keyspace.partition_of(slot_of(key)) == partition) {
      return key;
    }
  }
}

void probe_cluster(Caller& caller, NodeId node, const std::string& name) {
  const auto table = caller.cluster().table();
  for (const auto& keyspace : table.keyspaces) {
    if (keyspace.leaderless()) {
      continue;
    }
    for (const auto partition : partitions_of(keyspace)) {
      const auto key = probe_key(keyspace, partition);
      expect_reply(caller, {node, keyspace.name}, {"SET", key, name}, "OK");
      expect_reply(caller, {node, keyspace.name}, {"EVAL", "return KEYS[1]", "1", key}, key);
    }
  }
  // Creating a keyspace fails while the members change.
  caller.run_until(30s, [&] {
    caller.await({node}, {"KV.KEYSPACE", "CREATE", name, "ordered"});
    return caller.cluster().table().find(ByteView(name)) != nullptr;
  });
  expect_reply(caller, {node, name}, {"SET", "probe", name}, "OK");
  const auto library = fmt::format(
      "#!lua name={0}\nredis.register_function('{0}', function() return '{0}' end)", name);
  if (expect_reply(caller, {node}, {"FUNCTION", "LOAD", "REPLACE", library}, name)) {
    expect_reply(caller, {node, name}, {"FCALL", name, "0"}, name);
  }
}

}  // namespace kvorum::sim
