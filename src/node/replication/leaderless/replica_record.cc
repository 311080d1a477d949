#include "node/replication/leaderless/replica_record.h"

#include <utility>

#include "base/codec.h"
#include "base/mutant.h"

namespace kvorum::node {
namespace {

constexpr ByteView kLeaderlessRecord = "leaderless";

}  // namespace

Result<void> ReplicaRecord::read(const store::Store& store, std::uint64_t boot) {
  const auto record = store.record(kLeaderlessRecord);
  if (!record) {
    return std::unexpected(record.error());
  }
  first_life = !*record;
  if (first_life) {
    return {};
  }
  Reader reader(**record);
  const Incarnation incarnation(reader.fixed<std::uint64_t>());
  const auto stopped_in = reader.fixed<std::uint64_t>();
  bounds.counter = reader.fixed<std::uint64_t>();
  bounds.stamp.packed = reader.fixed<std::uint64_t>();
  started_over_from = Incarnation(reader.fixed<std::uint64_t>());
  heard_at = WallMs(reader.fixed<std::int64_t>());
  if (!reader.done()) {
    return fail(ErrorCode::kCorrupt, "the record of the leaderless replica is damaged");
  }
  in_order = stopped_in + 1 == boot || KVORUM_MUTANT(kSameReplica);
  if (in_order) {
    self.incarnation = incarnation;
  }
  return {};
}

void ReplicaRecord::write(std::uint64_t stopped_in, store::Batch& batch) const {
  Bytes record;
  put_fixed(record, self.incarnation.value());
  put_fixed(record, stopped_in);
  put_fixed(record, bounds.counter);
  put_fixed(record, bounds.stamp.packed);
  put_fixed(record, started_over_from.value());
  put_fixed(record, heard_at.value_or(WallMs()).value());
  batch.operations.push_back(store::PutRecord{Bytes(kLeaderlessRecord), std::move(record)});
}

}  // namespace kvorum::node
