// What a node still takes while its disk is short of space: votes always, what frees some, and the
// rest while it fits.
#include "base/check.h"
#include "model/transaction.h"
#include "node/replica.h"

namespace kvorum::node {
namespace {

constexpr Duration kDiskRetry = 200ms;

bool frees_space(const Command& command) {
  switch (command.op) {
    case Op::kDel:
    case Op::kGetDel:
    case Op::kFlush:
    case Op::kExpire:
    case Op::kCloseClient:
      return true;
    case Op::kGetEx:
      return !command.has(kPersistTtl);
    case Op::kUserClient:
      return closes_client(command);
    case Op::kUserOnce:
    case Op::kOnce: {
      Reader reader(command.args[0]);
      Command inner;
      CHECK(decode(reader, inner), "an inner command that was just encoded");
      return frees_space(inner);
    }
    case Op::kExec:
    case Op::kExecWatched:
      return each_command(
          command, [](const Command& each) { return !is_write(each.op) || frees_space(each); });
    default:
      return false;
  }
}

}  // namespace

void Replica::learn_space(const store::Space& space) {
  if (space.low != space_.low) {
    note(space.low ? LogLevel::kError : LogLevel::kInfo,
         space.low ? "the disk is short of space: writes are refused but for those that free some, "
                     "reads go on"
                   : "there is free space again: writes are taken");
  }
  space_ = space;
  disk_retry_at_ = space.low ? now_.mono + kDiskRetry : Instant::max();
}

bool Replica::takes_write(const Command& command) const {
  return !space_.low || frees_space(command);
}

// What others send is as if the network had lost it if there is no room: its sender tries again,
// and this node goes on voting.
bool Replica::take_disk_room(std::uint64_t bytes) {
  if (!space_.low) {
    return true;
  }
  const bool fits = bytes <= space_.room;
  space_.room -= fits ? bytes : 0;  // until the disk tells anew
  return fits;
}

bool Replica::has_room(const raft::Message& message) {
  std::uint64_t bytes = message.data.size();
  for (const auto& entry : message.entries) {
    bytes += entry.byte_size();
  }
  return take_disk_room(bytes);
}

bool Replica::has_room(const dynamo::Message& message) {
  std::uint64_t bytes = 0;
  for (const auto& row : message.rows) {
    bytes += row.key.size() + row.row.size();
  }
  return take_disk_room(bytes);
}

}  // namespace kvorum::node
