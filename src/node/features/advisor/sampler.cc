#include "node/features/advisor/sampler.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "base/checksum.h"
#include "commands/arguments.h"
#include "model/calls.h"
#include "model/keys.h"
#include "model/transaction.h"
#include "node/base/version.h"
#include "node/features/advisor/access_kinds.h"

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

// Calls visit(key, stores) for each key, also inside a transaction or KV.ONCE.
template <class Visit>
void each_key_access(const Command& command, const Visit& visit) {
  if (is_once(command.op)) {
    each_key_access(decoded(command.args[0]), visit);
  } else if (is_transaction(command.op)) {
    each_command(command, [&](const Command& inner) {
      each_key_access(inner, visit);
      return true;
    });
  } else {
    each_key(command, [&](ByteView key) { visit(key, stores_value(command)); });
  }
}

LocalKeys::Place place_of_sample(const Keyspace& keyspace, PartitionId partition) {
  return {.keyspace = keyspace.original_partition(),
          .partition = partition,
          .is_leaderless = keyspace.leaderless(),
          .merges = keyspace.conflict == Conflict::kMerge};
}

bool has_level_of_policy(const Command& read, const Request& request) {
  const auto kind = request.kind;
  return (kind == Request::Kind::kLeaderless || kind == Request::Kind::kOrderedRead ||
          kind == Request::Kind::kForwarded) &&
         read.op != Op::kWatch && !is_transaction(read.op) && !is_script(read);
}

}  // namespace

// Compares what this node had when a read arrived with what the read returned.
class Sampler::Comparison final : public ReplyProbe {
 public:
  Comparison(Sampler& sampler, const Session& session, const Read& read, ByteView key,
             const std::optional<LocalKeys::State>& before)
      : sampler_(sampler),
        charge_(*session.account, MemoryKind::kRequests, sizeof(Comparison) + key.size()),
        read_(read),
        key_(key),
        before_(before),
        arrived_(sampler.deps_.runtime.now().mono),
        is_behind_write_(is_queued_behind_write(session)) {}

  void on_replied(const Session& session) override {
    const auto& receipt = session.receipt;
    const bool has_failed = receipt.path == Path::kNone;
    // With conflict=merge, a read merges what it finds into this node's record.
    const auto after = read_.place.is_leaderless && (!read_.place.merges || !before_)
                           ? std::optional(LocalKeys::State{{}, receipt.dot, receipt.siblings})
                           : sampler_.keys_.state(read_.place, key_);
    const bool is_followed =
        !has_failed && after &&
        sampler_.follow(session, read_, key_, *after, before_.value_or(*after));
    auto& row = sampler_.count_read(session, read_, key_);
    if (!before_ || (!has_failed && !after)) {
      return;
    }
    ++row.samples;
    row.compared_reads += read_.weight;
    if (has_failed) {
      ++row.failed_samples;
      row.failed_reads += read_.weight;
      return;
    }
    row.followed_samples += is_followed ? 1 : 0;
    sampler_.count_found(read_, key_, *after, row);
    if (!is_behind_write_) {
      count_wait(row, *after);
    }
  }

 private:
  void count_wait(PrefixCounts& row, const LocalKeys::State& after) const {
    const auto wait = sampler_.deps_.runtime.now().mono - arrived_;
    row.saved_us += read_.weight * whole_microseconds(wait);
    if (after == *before_) {
      return;
    }
    // Read repair has stored the missing write, which can be much older than the wait.
    const bool is_repaired =
        read_.place.is_leaderless && sampler_.keys_.state(read_.place, key_) != before_;
    const auto stale_us = whole_microseconds(
        is_repaired ? std::max(wait, sampler_.keys_.age_of_last_write(read_.place.partition, key_))
                    : wait);
    ++row.stale_samples;
    row.stale_reads += read_.weight;
    row.missed_reads += before_->exists() ? 0 : read_.weight;
    row.deleted_reads += before_->exists() && !after.exists() ? read_.weight : 0;
    row.stale_us += read_.weight * stale_us;
    row.max_stale_us = std::max(row.max_stale_us, stale_us);
  }

  Sampler& sampler_;
  Charge charge_;
  Read read_;
  Bytes key_;
  std::optional<LocalKeys::State> before_;
  Instant arrived_;
  bool is_behind_write_;
};

Sampler::Sampler(const Deps& deps)
    : deps_(deps),
      clients_(deps.runtime.options().seed ^ deps.runtime.client_id().value() ^ kSamplerSeedMask),
      hosted_(deps.runtime.options().seed + deps.runtime.client_id().value()),
      adapted_(deps.runtime.now().mono),
      reset_at_(adapted_),
      keys_(deps.partitions, deps.cluster, deps.leaderless),
      followed_(keys_, observations_) {}

void Sampler::note_uses(const Session& session, const Command& command) {
  // Without conditions, a merging keyspace serves everything alike at every level.
  const auto* keyspace = deps_.cluster.keyspaces.of(session);
  if (keyspace != nullptr &&
      (keyspace->conflict != Conflict::kMerge || keyspace->local_conditions)) {
    note_uses_in(keyspace->original_partition(), command);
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

Sampler::Sample Sampler::take_sample(SampleRate& rate, const Session& session,
                                     const Command& command) {
  const auto requests = rate.take();
  Sample sample;
  each_key_access(command, [&](ByteView key, bool stores) {
    ++sample.keys;
    if (stores || sample.stores == 0) {
      const auto candidates = stores ? ++sample.stores : sample.keys;
      sample.key = candidates == 1 || rate.random().chance(1, candidates) ? key : sample.key;
    }
  });
  if (sample.keys == 0 || is_tool_key(sample.key) || session.client.no_touch) {
    return sample;
  }
  sample.weight = requests * sample.keys;
  sample.stores *= requests;
  sample.keyspace = deps_.cluster.keyspaces.of(session);
  if (requests > 1) {
    auto& gaps = observations_.gaps;
    (is_write(command.op) ? gaps.last_skipped_write : gaps.last_skipped_read) =
        deps_.runtime.now().wall;
  }
  return sample;
}

void Sampler::sample_write(SampleRate& rate, const Session& session, const Command& command,
                           const Request& request) {
  const auto [key, stores, keys, weight, keyspace] = take_sample(rate, session, command);
  if (keyspace == nullptr) {
    return;
  }
  if (!request.is_forwarded()) {
    match_with_reads(session, command);
  }
  auto& row = observations_.row(keyspace->original_partition(), key);
  row.writes += session.hosted == nullptr ? weight : 0;
  if (stores == 0 || request.is_forwarded()) {
    return;
  }
  const bool is_fill = is_django_page(key);
  if (is_fill) {
    row.fills.add_sample(stores);
  }
  const auto place = place_of_sample(*keyspace, keyspace->partition_of(slot_of(key)));
  auto& stored = row.stores_at(deps_.runtime.now().wall);
  stored.all.add_sample(stores);
  if (const auto old = keys_.state(place, key); !is_fill && old && old->exists()) {
    const bool is_late = place.is_leaderless
                             ? keys_.age_of_last_write(place.partition, key) > RecentWrites::kWindow
                             : recent_writes_.is_older(place.partition, old->version);
    stored.overwrites += stores;
    stored.late_overwrites += is_late ? stores : 0;
  }
}

void Sampler::match_with_reads(const Session& session, const Command& command) {
  const auto match = [&](ByteView key, bool stores) {
    const auto* keyspace = followed_.may_have(key) ? deps_.cluster.keyspaces.of(session) : nullptr;
    if (keyspace != nullptr) {
      followed_.on_write(session.id, keyspace->original_partition(), key, stores,
                         deps_.runtime.now().mono);
    }
  };
  command.op == Op::kSet ? match(command.args[0], true) : each_key_access(command, match);
}

void Sampler::sample_read(SampleRate& rate, const Session& session, const Command& command,
                          Request& request) {
  const auto [key, stores, keys, weight, keyspace] = take_sample(rate, session, command);
  if (keyspace == nullptr || !has_level_of_policy(command, request) ||
      is_protocol_probe(session, command, request)) {
    return;
  }
  const bool is_leaderless = keyspace->leaderless();
  const bool inspects = inspects_key(command);
  const auto& terms = static_cast<const DataRequest&>(request).terms();
  const Read read{
      .place = place_of_sample(*keyspace,
                               keys == 1 ? terms.partition : keyspace->partition_of(slot_of(key))),
      .weight = weight,
      .level = terms.met,
      .is_local = is_local_read_level(terms.met, is_leaderless),
      .is_explicit =
          terms.source == LevelSource::kRequest || terms.source == LevelSource::kConnection,
      .returns_value = !inspects && command.op != Op::kExists};
  deps_.leaderless.coordinator.flush();  // it may hold earlier writes of this connection
  const auto before = request.is_forwarded() ? std::nullopt : keys_.state(read.place, key);
  // The receipt of a leaderless read describes only one key.
  if (!inspects && !request.is_forwarded() && (!read.is_local || !before) &&
      (!is_leaderless || keys == 1)) {
    request.probe = std::make_unique<Comparison>(*this, session, read, key, before);
    return;
  }
  const bool is_followed = before && follow(session, read, key, *before, *before);
  if (!inspects) {
    auto& row = count_read(session, read, key);
    row.followed_samples += is_followed ? 1 : 0;
    count_found(read, key, before.value_or(LocalKeys::State()), row);
  }
}

bool Sampler::follow(const Session& session, const Read& read, ByteView key,
                     const LocalKeys::State& returned, const LocalKeys::State& local) {
  return is_django_page(key) ||
         followed_.add(session.id, key,
                       {read.place, read.weight, read.returns_value, returned, local},
                       deps_.runtime.now().mono);
}

void Sampler::count_found(const Read& read, ByteView key, const LocalKeys::State& state,
                          PrefixCounts& row) const {
  if (!state.exists()) {
    return;
  }
  const auto partition = read.place.partition;
  const bool is_recent =
      read.place.is_leaderless
          ? keys_.age_of_last_write(partition, key) < RecentWrites::kWindow
          : recent_writes_.contains(partition, state.version, deps_.runtime.now().mono);
  row.found_reads += read.weight;
  row.recent_reads += is_recent ? read.weight : 0;
}

PrefixCounts& Sampler::count_read(const Session& session, const Read& read, ByteView key) {
  auto& row = observations_.row(read.place.keyspace, key);
  const auto now = deps_.runtime.now().wall;
  row.note_read(now);
  if (session.hosted == nullptr) {
    row.reads += read.weight;
    row.local_reads += read.is_local ? read.weight : 0;
    row.explicit_reads += read.is_explicit ? read.weight : 0;
    row.level = read.level;
    row.is_level_local = read.is_local;
    row.last_read = now;
  }
  return row;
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
    if (const auto* keyspace = deps_.cluster.metadata.keyspace_of(loss->partition);
        keyspace != nullptr && !is_tool_key(loss->key)) {
      ++observations_.row(keyspace->original_partition(), loss->key).conflicts;
    }
  }
}

void Sampler::tick() {
  const auto now = deps_.runtime.now().mono;
  const auto elapsed = now - std::exchange(adapted_, now);
  for (auto* rate : {&clients_.reads, &clients_.writes, &hosted_.reads, &hosted_.writes}) {
    rate->adapt(elapsed);
  }
  followed_.check(now);
  recent_writes_.tick(deps_.partitions, now);
  collect_conflicts();
  observations_.forget_dropped(deps_.cluster.metadata.keyspaces());
}

const Observations& Sampler::observations() {
  collect_conflicts();
  followed_.check(deps_.runtime.now().mono);
  observations_.requests = clients_.requests() - requests_at_reset_;
  observations_.duration_ms = whole_microseconds(deps_.runtime.now().mono - reset_at_) / 1000;
  return observations_;
}

void Sampler::reset() {
  collect_conflicts();
  observations_ = {};
  followed_.clear();
  requests_at_reset_ = clients_.requests();
  reset_at_ = deps_.runtime.now().mono;
}

}  // namespace kvorum::node
