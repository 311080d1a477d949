#include "node/resources/disk_budget.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/codec.h"
#include "model/calls.h"
#include "model/transaction.h"
#include "node/disk.h"
#include "node/options.h"

namespace kvorum::node {
namespace {

constexpr Duration kDiskRetry = 200ms;
constexpr Duration kIdleDiskCheck = 1s;

bool row_frees_space(const Command& command) {
  switch (cmd::spec_of(command).behavior.frees) {
    case cmd::Frees::kNo:
      break;
    case cmd::Frees::kYes:
      return true;
    case cmd::Frees::kUnlessPersist:
      return !command.has(kPersistTtl);
    case cmd::Frees::kIfDestroys:
      return same_word(command.args[0], "DESTROY") || same_word(command.args[0], "DELCONSUMER");
  }
  return false;
}

// The opcodes named here have no row: they wrap other commands, or belong to KV.ONCE.
bool frees_space(const Command& command) {
  switch (command.op) {
    case Op::kCloseClient:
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
      return row_frees_space(command);
  }
}

}  // namespace

void DiskBudget::on_space(const store::Space& space) {
  if (space.low != known_.low) {
    runtime_.log(
        space.low ? LogLevel::kError : LogLevel::kInfo,
        space.low ? "disk space is low: writes are refused unless they free space; reads continue"
                  : "disk space is available again: writes are accepted");
  }
  known_ = space;
  retry_.set(space.low ? runtime_.now().mono + kDiskRetry : Instant::max());
}

bool DiskBudget::accepts(const Command& command) const {
  return !known_.low || frees_space(command);
}

bool DiskBudget::reserve(std::uint64_t bytes) {
  if (!known_.low) {
    return true;
  }
  const bool fits = bytes <= known_.room;
  known_.room -= fits ? bytes : 0;  // until the disk tells anew
  return fits;
}

bool DiskBudget::reserve(const raft::Message& message) {
  std::uint64_t bytes = message.data.size();
  for (const auto& entry : message.entries) {
    bytes += entry.byte_size();
  }
  return reserve(bytes);
}

bool DiskBudget::reserve(const dynamo::Message& message) {
  std::uint64_t bytes = 0;
  for (const auto& row : message.rows) {
    bytes += row.key.size() + row.row.size();
  }
  return reserve(bytes);
}

void DiskBudget::drain(Output& out) {
  if (retry_.is_due(runtime_.now().mono)) {
    out.disk.push_back(RetryJob{});
    retry_.cancel();  // until the disk has answered
  }
  // Other programs can fill a real process's disk. The disk answers only if space became low.
  if (!known_.low && runtime_.options().process && runtime_.now().mono >= check_at_) {
    out.disk.push_back(RetryJob{});
    check_at_ = runtime_.now().mono + kIdleDiskCheck;
  }
}

}  // namespace kvorum::node
