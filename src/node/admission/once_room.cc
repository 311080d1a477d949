#include "node/admission/once_room.h"

#include <algorithm>

#include "base/check.h"
#include "model/calls.h"
#include "model/partitions.h"
#include "model/transaction.h"
#include "node/commands/arguments.h"
#include "node/ordered/partition.h"
#include "node/resources/memory_plan.h"
#include "node/session/transaction.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kShortOnceReplyBytes = 1024;                      // never refused
constexpr std::size_t kExpectedOnceReplyBytes = std::size_t{64} << 10;  // counted in flight
// All keyspaces together may store so many times the limit of one. Beyond that, only those with
// less than this fraction of the limit continue.
constexpr std::size_t kOnceLimitsPerNode = 2;
constexpr std::size_t kSmallOnceFraction = 16;

// Its next log entry closes them all.
bool has_only_idle_clients(const Partition& partition, const Runtime& runtime) {
  return partition.machine().log_time() + runtime.options().kv.client_idle_ms <
         partition.clock().at(runtime.now().mono);
}

ClientId once_client_of(const Command& command) {
  return ClientId(static_cast<std::uint64_t>(command.number));
}

// Whether the reply can contain stored data.
bool returns_values(const Command& command) {
  if (command.op == Op::kCall) {
    return !cmd::spec_of(command).has(cmd::kShortReply);
  }
  if (command.op == Op::kSet) {
    return command.has(kReturnOld);
  }
  return command.op == Op::kGetDel || command.op == Op::kGetEx ||
         (!is_write(command.op) && command.op != Op::kRefuse);
}

bool may_have_long_reply(const Command& command, const Partition& partition) {
  if (is_transaction(command.op)) {
    return !each_command(command,
                         [&](const Command& one) { return !may_have_long_reply(one, partition); });
  }
  return is_script(command) || (returns_values(command) &&
                                (partition.is_locked() ||
                                 partition.machine().value_bytes(command) > kShortOnceReplyBytes));
}

bool is_pop(const Command& command) {
  const auto reach = cmd::spec_of(command).behavior.reach;
  return command.op == Op::kCall &&
         (reach == cmd::Reach::kCount || reach == cmd::Reach::kCountLast);
}

// For other calls, the machine knows only an upper limit, which must not get a write refused.
std::size_t expected_reply_bytes(const Command& command, const kv::Machine& machine) {
  if (!is_transaction(command.op)) {
    const bool is_exact = !cmd::is_call(command.op) && command.op != Op::kKeys &&
                          command.op != Op::kScan && command.op != Op::kDump;
    return is_exact || is_pop(command) ? machine.value_bytes(command) : 0;
  }
  std::size_t bytes = 0;
  each_command(command, [&](const Command& one) {
    bytes += expected_reply_bytes(one, machine);
    return true;
  });
  return bytes;
}

}  // namespace

Result<void> OnceRoom::admit(const Keyspace& keyspace, const Command& command) const {
  CHECK(applies_to(command.op), "the command does not belong to KV.ONCE");
  if (runtime_.options().memory_budget == 0) {
    return {};
  }
  const auto client = once_client_of(command);
  if (!is_once(command.op)) {
    return closes_client(command) || is_open(keyspace, client) ? Result<void>()
                                                               : check_room(keyspace, {});
  }
  const auto write = decoded(command.args[0]);
  const auto id = keyspace.partition_of(slot_of_any_key(write).value_or(Slot()));
  const auto* const partition = partitions_.find(id);
  // The client's own replies do not count, because this write usually replaces them.
  return partition != nullptr && may_have_long_reply(write, *partition)
             ? check_room(keyspace, {id, client})
             : Result<void>();
}

std::optional<Error> OnceRoom::script_refusal(const Keyspace& keyspace, PartitionId id,
                                              ClientId client) const {
  if (runtime_.options().memory_budget == 0) {
    return std::nullopt;
  }
  const auto room = check_room(keyspace, {id, client});
  return room ? std::nullopt : std::optional(room.error());
}

void OnceRoom::expect_reply(const Command& once, Request& request) {
  const auto* const partition = request.partition ? partitions_.find(*request.partition) : nullptr;
  if (partition == nullptr || partition->is_locked() || runtime_.options().memory_budget == 0) {
    return;
  }
  const auto bytes = expected_reply_bytes(decoded(once.args[0]), partition->machine());
  if (bytes < kExpectedOnceReplyBytes) {
    return;
  }
  std::erase_if(expected_, [](const auto& entry) { return entry.second.expired(); });
  auto& known = expected_[{partition->id(), once_client_of(once)}];
  auto longest = known.expired() ? std::make_shared<std::size_t>(0) : known.lock();
  *longest = std::max(*longest, bytes);
  known = longest;
  auto held = std::pair(std::move(request.pending_write), std::move(longest));
  request.pending_write = std::make_shared<decltype(held)>(std::move(held));
}

bool OnceRoom::is_open(const Keyspace& keyspace, ClientId id) const {
  const auto all = partitions_of(keyspace);
  return std::any_of(all.begin(), all.end(), [&](PartitionId one) {
    const auto* const partition = partitions_.find(one);
    return partition != nullptr && !has_only_idle_clients(*partition, runtime_) &&
           partition->machine().has_once_client(id);
  });
}

std::size_t OnceRoom::bytes_of(const Partition& partition, Client except) const {
  const auto id = partition.id();
  const auto& machine = partition.machine();
  auto bytes = has_only_idle_clients(partition, runtime_) ? 0 : machine.once_bytes();
  bytes -= id == except.first ? std::min(bytes, machine.once_bytes(except.second)) : 0;
  for (auto at = expected_.lower_bound({id, ClientId()});
       at != expected_.end() && at->first.first == id; ++at) {
    if (const auto longest = at->second.lock(); longest != nullptr && at->first != except) {
      // It takes the place of the client's stored reply.
      bytes += *longest - std::min(*longest, machine.once_bytes(at->first.second));
    }
  }
  return bytes;
}

Result<void> OnceRoom::check_room(const Keyspace& keyspace, Client except) const {
  const auto limit = once_reply_limit(runtime_.options().memory_budget);
  std::size_t bytes = 0;
  for (const auto id : partitions_of(keyspace)) {
    const auto* const partition = partitions_.find(id);
    bytes += partition != nullptr ? bytes_of(*partition, except) : 0;
  }
  if (bytes < limit / kSmallOnceFraction) {
    return {};
  }
  std::size_t total = 0;
  for (const auto& [id, partition] : partitions_) {
    total += bytes_of(*partition, except);
  }
  if (bytes < limit && total / kOnceLimitsPerNode < limit) {
    return {};
  }
  return fail(ErrorCode::kOom,
              "the stored KV.ONCE replies of keyspace '{}' take {} bytes on node {}; close unused "
              "client ids with KV.ONCE CLOSE",
              keyspace.name, bytes, runtime_.self().value());
}

}  // namespace kvorum::node
