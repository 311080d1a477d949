#include "node/advisor/sampler.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <utility>

#include "dynamo/table.h"
#include "model/calls.h"
#include "model/keys.h"
#include "model/status/node_status.h"
#include "model/transaction.h"
#include "node/advisor/access_kinds.h"
#include "node/commands/arguments.h"
#include "node/leaderless/leaderless_reply.h"
#include "node/ordered/partition.h"

namespace kvorum::node {
namespace {

// The sampler has its own generator, so that its draws do not shift those of other modules.
constexpr std::uint64_t kSamplerSeedMask = 0x61647669736f72;

KeyUses uses_of_command(const Command& command) {
  if (is_script(command)) {
    return {.scripts = 1};
  }
  if (command.op == Op::kWatch) {
    return {.watches = 1};
  }
  const auto use = cmd::spec_of(command).behavior.use;
  const bool has_condition = (command.op == Op::kSet || command.op == Op::kDel) &&
                             (command.flags & (kIfAbsent | kIfEqual | kIfVersion)) != 0;
  return {.locks = use == cmd::Use::kLock || has_condition ? 1U : 0U,
          .counters = use == cmd::Use::kCounter ? 1U : 0U};
}

// Whether the read waits for an earlier request of its connection at any level.
bool is_queued_behind_write(const Session& session) {
  constexpr std::size_t kMaxExamined = 256;
  const auto examined = static_cast<std::ptrdiff_t>(std::min(session.queue.size(), kMaxExamined));
  return session.up_to_write > 0 ||
         std::any_of(session.queue.end() - examined, session.queue.end(), [](const Pending& ahead) {
           return ahead.request->access != Request::Access::kRead && !ahead.request->is_immediate();
         });
}

std::uint64_t whole_microseconds(Duration duration) {
  return static_cast<std::uint64_t>(std::max(duration, Duration()) / std::chrono::microseconds(1));
}

}  // namespace

// Compares what this node had when a read arrived with what the read returned.
class Sampler::Comparison final : public ReplyProbe {
 public:
  Comparison(Sampler& sampler, const Session& session, const Read& read, ByteView key,
             const KeyState& before)
      : sampler_(sampler),
        charge_(*session.account, MemoryKind::kRequests, sizeof(Comparison) + key.size()),
        read_(read),
        key_(key),
        before_(before),
        arrived_(sampler.deps_.runtime.now().mono),
        is_behind_write_(is_queued_behind_write(session)) {}

  void on_replied(const Session& session) override {
    auto& row = sampler_.count_read(read_, key_);
    const auto& receipt = session.receipt;
    const bool has_failed = receipt.path == Path::kNone;
    // With conflict=merge, a read merges what it finds into this node's record.
    const auto after = read_.is_leaderless && !read_.merges
                           ? std::optional(KeyState{{}, receipt.dot, receipt.siblings})
                           : sampler_.local_state(read_, key_);
    if (!has_failed && !after) {
      return;
    }
    ++row.samples;
    row.compared_reads += read_.weight;
    if (has_failed) {
      ++row.failed_samples;
      row.failed_reads += read_.weight;
      return;
    }
    sampler_.remember_read(session, read_, key_, *after);
    sampler_.count_found(read_, key_, *after, row);
    if (!is_behind_write_) {
      count_wait(row, *after != before_);
    }
  }

 private:
  void count_wait(PrefixCounts& row, bool is_stale) const {
    const auto wait = sampler_.deps_.runtime.now().mono - arrived_;
    row.saved_us += read_.weight * whole_microseconds(wait);
    if (!is_stale) {
      return;
    }
    // Read repair has stored the missing write, which can be much older than the wait.
    const bool is_repaired = read_.is_leaderless && sampler_.local_state(read_, key_) != before_;
    const auto stale_us = whole_microseconds(
        is_repaired ? std::max(wait, sampler_.age_of_last_write(read_.partition, key_)) : wait);
    ++row.stale_samples;
    row.stale_reads += read_.weight;
    row.stale_us += read_.weight * stale_us;
    row.max_stale_us = std::max(row.max_stale_us, stale_us);
  }

  Sampler& sampler_;
  Charge charge_;
  Read read_;
  Bytes key_;
  KeyState before_;
  Instant arrived_;
  bool is_behind_write_;
};

Sampler::Sampler(const Deps& deps)
    : deps_(deps),
      rate_(deps.runtime.options().seed ^ deps.runtime.client_id().value() ^ kSamplerSeedMask),
      adapted_(deps.runtime.now().mono),
      reset_at_(adapted_) {}

void Sampler::note_uses(const Session& session, const Command& command) {
  // Without conditions, a merging keyspace serves everything alike at every level.
  const auto* keyspace = deps_.cluster.keyspaces.of(session);
  if (keyspace != nullptr &&
      (keyspace->conflict != Conflict::kMerge || keyspace->local_conditions)) {
    note_uses_in(keyspace->first_partition, command);
  }
}

void Sampler::note_uses_in(PartitionId keyspace, const Command& command) {
  if (is_once(command.op)) {
    note_uses_in(keyspace, decoded(command.args[0]));
  } else if (is_transaction(command.op)) {
    each_command(command, [&](const Command& inner) {
      note_uses_in(keyspace, inner);
      return true;
    });
  } else if (const auto uses =
                 consumes_items(command) ? KeyUses{.queues = 1} : uses_of_command(command);
             uses.any()) {
    each_key(command, [&](ByteView key) { observations_.add_uses(keyspace, key, uses); });
  }
}

void Sampler::sample(const Session& session, const Command& command, Request& request) {
  auto weight = rate_.take();
  const auto* keyspace = deps_.cluster.keyspaces.of(session);
  // One random key stands for all keys of the command.
  ByteView key;
  std::uint64_t keys = 0;
  const auto pick = [&](ByteView one) {
    key = ++keys == 1 || rate_.random().chance(1, keys) ? one : key;
  };
  is_once(command.op) ? each_key(decoded(command.args[0]), pick) : each_key(command, pick);
  if (keyspace == nullptr || keys == 0 || key == status::kProbeKey || session.client.no_touch) {
    return;
  }
  weight *= keys;
  if (is_write(command.op)) {
    observations_.row(keyspace->first_partition, key).writes += weight;
    return;
  }
  const bool is_leaderless = request.kind == Request::Kind::kLeaderless;
  if ((!is_leaderless && request.kind != Request::Kind::kOrderedRead &&
       (request.kind != Request::Kind::kForwarded || command.op == Op::kWatch)) ||
      is_transaction(command.op) || is_script(command)) {
    return;  // no policy changes its level
  }
  const auto& terms = static_cast<const DataRequest&>(request).terms();
  const auto kind = terms.met.kind;
  const Read read{.keyspace = keyspace->first_partition,
                  .partition = terms.partition,
                  .weight = weight,
                  .level = terms.met,
                  .is_leaderless = is_leaderless,
                  .merges = keyspace->conflict == Conflict::kMerge,
                  .is_local = is_leaderless
                                  ? terms.met.r <= 1
                                  : kind != LevelKind::kLinearizable && kind != LevelKind::kLease,
                  .is_explicit = terms.source == LevelSource::kRequest ||
                                 terms.source == LevelSource::kConnection};
  deps_.leaderless.coordinator.flush();  // it may hold earlier writes of this connection
  const auto before = local_state(read, key);
  if (before) {
    remember_read(session, read, key, *before);
  }
  if (inspects_key(command)) {
    return;
  }
  // The receipt of a leaderless read describes only one key.
  if (before && !read.is_local && (!is_leaderless || keys == 1)) {
    request.probe = std::make_unique<Comparison>(*this, session, read, key, *before);
    return;
  }
  count_found(read, key, before.value_or(KeyState()), count_read(read, key));
}

void Sampler::remember_read(const Session& session, const Read& read, ByteView key,
                            const KeyState& state) {
  constexpr Duration kMaxRewriteDelay = 1s;
  const auto hash = std::hash<ByteView>()(key);
  reads_expire_at(session) = deps_.runtime.now().mono + kMaxRewriteDelay;
  recent_read(session, hash) = {session.id, read, hash, state, reads_expire_at(session)};
}

// Filling a cache is no rewrite: the read found no key, or the key has changed or expired since.
void Sampler::check_rewrites(const Session& session, const Command& command) {
  const auto check = [&](ByteView key) {
    const auto hash = std::hash<ByteView>()(key);
    auto& last = recent_read(session, hash);
    if (last.conn != session.id || last.key_hash != hash) {
      return;
    }
    last.conn = ConnId();
    const auto* keyspace = deps_.cluster.keyspaces.of(session);
    if (deps_.runtime.now().mono < last.expires_at && last.state != KeyState() &&
        keyspace != nullptr && keyspace->first_partition == last.read.keyspace &&
        local_state(last.read, key) == last.state) {
      observations_.add_uses(last.read.keyspace, key, {.rewrites = 1});
    }
  };
  is_once(command.op) ? each_key(decoded(command.args[0]), check) : each_key(command, check);
}

void Sampler::count_found(const Read& read, ByteView key, const KeyState& state,
                          PrefixCounts& row) const {
  if (state == KeyState()) {
    return;
  }
  const bool is_recent =
      read.is_leaderless
          ? age_of_last_write(read.partition, key) < RecentWrites::kWindow
          : recent_writes_.contains(read.partition, state.version, deps_.runtime.now().mono);
  row.found_reads += read.weight;
  row.recent_reads += is_recent ? read.weight : 0;
}

PrefixCounts& Sampler::count_read(const Read& read, ByteView key) {
  auto& row = observations_.row(read.keyspace, key);
  row.reads += read.weight;
  row.local_reads += read.is_local ? read.weight : 0;
  row.explicit_reads += read.is_explicit ? read.weight : 0;
  row.level = read.level;
  row.is_level_local = read.is_local;
  row.last_read = deps_.runtime.now().wall;
  return row;
}

std::optional<Sampler::KeyState> Sampler::local_state(const Read& read, ByteView key) const {
  if (!read.is_leaderless) {
    const auto* partition = deps_.partitions.find(read.partition);
    if (partition == nullptr || partition->machine().is_locked()) {
      return std::nullopt;
    }
    return KeyState{partition->machine().version_of(key), {}, 0};
  }
  const auto& core = deps_.leaderless.replica.core();
  if (!core.has_data(read.partition)) {
    return std::nullopt;
  }
  const auto* record = core.table(read.partition)->find(key);
  const auto live = record == nullptr ? Live() : look(*record, deps_.cluster.clock.now().wall);
  if (read.merges && live.count > 0) {
    return KeyState{{}, {}, live.count, core.table(read.partition)->print(key)};
  }
  return KeyState{{}, live.newest == nullptr ? Dot{} : live.newest->dot, live.count};
}

Duration Sampler::age_of_last_write(PartitionId partition, ByteView key) const {
  const auto* table = deps_.leaderless.replica.core().table(partition);
  const auto* record = table == nullptr ? nullptr : table->find(key);
  if (record == nullptr || record->siblings.empty()) {
    return {};
  }
  WallMs written;
  for (const auto& sibling : record->siblings) {
    written = std::max(written, sibling.stamp.wall());
  }
  constexpr std::int64_t kMaxAgeMs = std::int64_t{365} * 24 * 3600 * 1000;
  return std::chrono::milliseconds(
      std::clamp<std::int64_t>(deps_.cluster.clock.now().wall - written, 0, kMaxAgeMs));
}

void Sampler::collect_conflicts() {
  const auto& core = deps_.leaderless.replica.core();
  const auto& ledger = core.ledger();
  const auto total = ledger.empty() ? 0 : core.stats().conflicts;
  const auto seen = std::exchange(conflicts_seen_, total);
  // The count starts over when the core is replaced.
  const auto fresh =
      std::ranges::upper_bound(ledger, total < seen ? 0 : seen, {}, &dynamo::Loss::number);
  for (auto loss = fresh; loss != ledger.end(); ++loss) {
    if (const auto* keyspace = deps_.cluster.metadata.keyspace_of(loss->partition)) {
      ++observations_.row(keyspace->first_partition, loss->key).conflicts;
    }
  }
}

void Sampler::tick() {
  const auto now = deps_.runtime.now().mono;
  rate_.adapt(now - std::exchange(adapted_, now));
  recent_writes_.tick(deps_.partitions, now);
  collect_conflicts();
  observations_.forget_dropped(deps_.cluster.metadata.keyspaces());
}

const Observations& Sampler::observations() {
  collect_conflicts();
  observations_.requests = rate_.requests() - requests_at_reset_;
  observations_.duration_ms = whole_microseconds(deps_.runtime.now().mono - reset_at_) / 1000;
  return observations_;
}

void Sampler::reset() {
  collect_conflicts();
  observations_ = {};
  requests_at_reset_ = rate_.requests();
  reset_at_ = deps_.runtime.now().mono;
}

}  // namespace kvorum::node
