#include "node/features/admission/once_room.h"

#include <algorithm>

#include "base/check.h"
#include "commands/arguments.h"
#include "kv/commands/opcodes.h"
#include "kv/storage/table.h"
#include "model/calls.h"
#include "model/keys.h"
#include "model/keyspaces/partitions.h"
#include "model/transaction.h"
#include "node/base/resources/memory_plan.h"
#include "node/base/session/transaction.h"
#include "node/replication/ordered/partition.h"
#include "node/replication/ordered/write.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kShortOnceReplyBytes = 1024;  // neither refused nor counted in flight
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

// It looks up no key, so the partition may be locked. The leader checks a script.
bool returns_long_key(const Command& write, const kv::Table& table) {
  return kv::any_command(write, [&table](const Command& one) {
    bool is_long = false;
    if (may_return_data(one)) {
      each_key(one, [&](ByteView key) { is_long = is_long || table.may_be_long(key); });
    }
    return is_long;
  });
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
                          command.op != Op::kScan && command.op != Op::kRange &&
                          command.op != Op::kDump;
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

struct OnceRoom::Expected {
  explicit Expected(std::shared_ptr<std::size_t> its_total) : total(std::move(its_total)) {}
  ~Expected() { *total -= added; }
  Expected(const Expected&) = delete;
  Expected& operator=(const Expected&) = delete;

  std::shared_ptr<std::size_t> total;
  std::size_t longest = 0;
  std::size_t added = 0;  // beyond the client's stored reply, whose place it takes
};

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
  if (partition == nullptr || runtime_.options().memory_budget == 0) {
    return;
  }
  if (!partition->is_locked()) {
    return count_reply(once, *partition, request);
  }
  if (request.kind != Request::Kind::kOrderedWrite ||
      !returns_long_key(decoded(once.args[0]), partition->machine().table())) {
    return;
  }
  auto& write = static_cast<OrderedWrite&>(request);
  write.check_when_unlocked([this, &write](const Command& command) -> Result<void> {
    const auto* const keyspace = metadata_.keyspace_of(write.target().id());
    if (const auto room = keyspace != nullptr ? admit(*keyspace, command) : Result<void>(); !room) {
      return std::unexpected(unknown_outcome(room.error()));
    }
    count_reply(command, write.target(), write);
    return {};
  });
}

void OnceRoom::count_reply(const Command& once, const Partition& partition, Request& request) {
  const auto bytes = expected_reply_bytes(decoded(once.args[0]), partition.machine());
  if (bytes <= kShortOnceReplyBytes) {
    return;
  }
  if (expected_.size() >= sweep_at_) {
    std::erase_if(expected_, [](const auto& entry) { return entry.second.expired(); });
    std::erase_if(expected_bytes_, [](const auto& entry) { return entry.second.use_count() == 1; });
    sweep_at_ = 2 * expected_.size() + 1;
  }
  const auto client = once_client_of(once);
  auto& known = expected_[{partition.id(), client}];
  auto reply = known.lock();
  if (reply == nullptr) {
    auto& total = expected_bytes_[partition.id()];
    if (total == nullptr) {
      total = std::make_shared<std::size_t>(0);
    }
    reply = std::make_shared<Expected>(total);
    known = reply;
  }
  reply->longest = std::max(reply->longest, bytes);
  const auto added =
      reply->longest - std::min(reply->longest, partition.machine().once_bytes(client));
  *reply->total += added - std::exchange(reply->added, added);
  auto held = std::pair(std::move(request.pending_write), std::move(reply));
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
  if (const auto total = expected_bytes_.find(id); total != expected_bytes_.end()) {
    const auto known = id == except.first ? expected_.find(except) : expected_.end();
    const auto own = known != expected_.end() ? known->second.lock() : nullptr;
    bytes += *total->second - (own != nullptr ? own->added : 0);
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
