#include "node/base/cluster/forming.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/codec.h"
#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "raft/raft.h"

namespace kvorum::node {
namespace {

constexpr ByteView kFormationRecord = "formation";
constexpr ByteView kRestoringRecord = "restoring";

}  // namespace

Result<Formation> read_formation(const store::Store& store) {
  const auto record = store.record(kFormationRecord);
  if (!record) {
    return std::unexpected(record.error());
  }
  if (!*record) {
    return Formation();
  }
  Reader reader(**record);
  const Formation formation(reader.fixed<std::uint64_t>());
  if (!reader.done()) {
    return fail(ErrorCode::kCorrupt, "the bootstrap record in the data directory is corrupt");
  }
  return formation;
}

store::Operation put_formation(Formation formation) {
  Bytes record;
  put_fixed(record, formation.value());
  return store::PutRecord{Bytes(kFormationRecord), std::move(record)};
}

store::Operation put_restoring(bool restoring) {
  return store::PutRecord{Bytes(kRestoringRecord), restoring ? "1" : "0"};
}

Result<void> check_restored(const store::Store& store) {
  return store.record(kRestoringRecord).and_then([](const auto& record) -> Result<void> {
    if (record == "1") {
      return fail(ErrorCode::kConfig,
                  "a restore into this data directory did not finish: empty the directory and "
                  "restore again");
    }
    return {};
  });
}

Result<void> check_members(const store::Store& store, const std::vector<NodeId>& members) {
  const auto bytes = store.partition_record(kMetaPartition);
  if (!bytes) {
    return std::unexpected(bytes.error());
  }
  const auto record = *bytes ? kv::Machine::decode(**bytes) : std::nullopt;
  raft::Config config;
  if (!record || !raft::decode(record->config, config)) {
    return {};  // nothing yet; damage is found where the partition is opened
  }
  auto formed = config.voters;
  formed.insert(formed.end(), config.outgoing.begin(), config.outgoing.end());
  formed.insert(formed.end(), config.learners.begin(), config.learners.end());
  std::sort(formed.begin(), formed.end());
  formed.erase(std::unique(formed.begin(), formed.end()), formed.end());
  if (formed != members) {
    return fail(ErrorCode::kConfig,
                "the configuration lists nodes {}, but the cluster of this data directory has "
                "nodes {}: give every node the same [[node]] list, and add nodes with --join",
                encode(members), encode(formed));
  }
  return {};
}

}  // namespace kvorum::node
