#include "node/reporting/audit/recorder.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <utility>

#include "base/checksum.h"
#include "base/keys/key_prefix.h"
#include "health/node_status.h"
#include "model/keys.h"
#include "node/base/version.h"
#include "node/features/advisor/access_kinds.h"
#include "node/features/forwarding/forwarded_request.h"
#include "node/replication/leaderless/operation.h"
#include "node/replication/ordered/partition.h"
#include "node/reporting/audit/position.h"

namespace kvorum::node {
namespace {

SampleClass sample_class_of(const Request& request) {
  if (!request.level_class || request.level_class->write) {
    return SampleClass::kStrong;
  }
  if (request.kind == LeaderlessOperation::kKind) {
    const auto& met = static_cast<const DataRequest&>(request).terms().met;
    if (met.r > 1) {
      return SampleClass::kStrong;
    }
    const bool has_rule = met.kind == LevelKind::kSession || met.kind == LevelKind::kCausal;
    return has_rule ? SampleClass::kLease : SampleClass::kWeak;
  }
  switch (request.level_class->kind) {
    case LevelKind::kLease:
    case LevelKind::kBounded:
    case LevelKind::kSequential:
    case LevelKind::kSession:
    case LevelKind::kCausal:
      return SampleClass::kLease;
    case LevelKind::kLinearizable:
    case LevelKind::kQuorum:
    case LevelKind::kAll:
      return SampleClass::kStrong;
    default:
      return SampleClass::kWeak;
  }
}

// A read that may be stale is found so only if the writes of its key are recorded. The tool ensures
// that for the weak class, but not for the levels that share the class of `lease`.
bool is_key_sampled(const AuditSample& sample, ByteView key, SampleClass which,
                    const Request& request) {
  const auto hash = sample.pick(key, which);
  return hash != 0 &&
         (which != SampleClass::kLease || request.level_class->kind == LevelKind::kLease ||
          hash % sample.one_in[SampleClass::kStrong] == 0);
}

// With the names of CLIENT LIST.
std::string describe_audited_client(const Session& session) {
  const auto* const user = session.login.user;
  auto text = fmt::format("id={} addr={}{}{}{}{}", session.id.value(), session.address,
                          user != nullptr ? " user=" : "",
                          user != nullptr ? ByteView(user->name) : ByteView(),
                          session.name.empty() ? "" : " name=", session.name);
  text.resize(std::min(text.size(), AuditRequest::kMaxNameBytes));
  return text;
}

// A flush, a move or a recovery can remove acknowledged writes without any fault.
std::uint64_t lineage_of(const Keyspace& keyspace, std::uint64_t cluster_epoch) {
  Bytes state;
  put_varint(state, keyspace.generation.value());
  put_varint(state, keyspace.placement.number);
  return audit_hash(cluster_epoch, state);
}

// Without a key, it has one entry with the hash 0.
FollowedKeys list_followed_keys(const AuditSample& sample, const Keyspace& keyspace,
                                std::span<const ByteView> keys) {
  FollowedKeys followed{sample.seed, {}};
  followed.keys.reserve(keys.size());
  for (const auto key : keys) {
    followed.keys.push_back({audit_hash(sample.seed, key), keyspace.partition_of(slot_of(key)),
                             std::string(key.substr(0, AuditRequest::kMaxNameBytes)),
                             std::string(prefix_of_key(key).text)});
  }
  std::ranges::sort(followed.keys, {}, &FollowedKey::hash);
  const auto is_same = [](const FollowedKey& a, const FollowedKey& b) { return a.hash == b.hash; };
  followed.keys.erase(std::unique(followed.keys.begin(), followed.keys.end(), is_same),
                      followed.keys.end());
  if (keys.empty()) {
    followed.keys.emplace_back();
  }
  return followed;
}

}  // namespace

// Stands in front of the probe that another module has given the request.
class AuditRecorder::Probe final : public ReplyProbe {
 public:
  static std::size_t bytes_for(const Keyspace& keyspace, std::span<const ByteView> keys) {
    auto bytes = block_bytes(sizeof(Probe)) + string_bytes(keyspace.name.size()) +
                 block_bytes(std::max<std::size_t>(keys.size(), 1) * sizeof(FollowedKey));
    for (const auto key : keys) {  // its name and its prefix
      bytes += 2 * string_bytes(std::min(key.size(), AuditRequest::kMaxNameBytes));
    }
    return bytes;
  }

  Probe(AuditRecorder& recorder, Request& request, AuditRequest record, FollowedKeys followed,
        PartitionId first_partition, std::size_t bytes)
      : recorder_(recorder),
        recording_(recorder.recording_),
        request_(&request),
        inner_(std::move(request.probe)),
        record_(std::move(record)),
        followed_(std::move(followed)),
        first_partition_(first_partition),
        bytes_(bytes) {
    if (request.kind == LeaderlessOperation::kKind) {
      static_cast<LeaderlessOperation&>(request).follow(followed_);
    }
  }

  // Without a reply, the client has left, or an error has taken the request's place.
  ~Probe() override {
    if (const auto recording = recording_.lock()) {
      recording->release(bytes_);
      recording->skip(record_.is_write ? Unchecked::kUnknownOutcome : Unchecked::kFailed);
    }
  }

  bool move_to(Request& successor) override {
    request_ = &successor;
    inner_ = std::move(successor.probe);
    return true;
  }

  void on_lane_error(ErrorCode code) override {
    if (inner_ != nullptr) {
      inner_->on_lane_error(code);
    }
  }

  void on_replied(const Session& session) override {
    if (inner_ != nullptr) {
      inner_->on_replied(session);
    }
    if (const auto recording = std::exchange(recording_, {}).lock()) {
      recording->release(bytes_);
      recorder_.deps_.cluster.metadata.keyspaces().successor_of(first_partition_) != nullptr
          ? recording->skip(Unchecked::kNoPosition)
          : recorder_.finish(session, *request_, record_, followed_);
    }
  }

 private:
  AuditRecorder& recorder_;
  std::weak_ptr<AuditRecording> recording_;
  const Request* request_;
  std::unique_ptr<ReplyProbe> inner_;
  AuditRequest record_;  // what its keys have in common
  FollowedKeys followed_;
  PartitionId first_partition_;  // after a split, the keys are no longer where `followed_` says
  std::size_t bytes_;
};

void AuditRecorder::start(AuditSample sample) {
  recording_ =
      std::make_shared<AuditRecording>(deps_.runtime, deps_.sessions.memory(), std::move(sample));
  deps_.dispatcher.set_observer(this);
}

void AuditRecorder::stop() {
  deps_.dispatcher.set_observer(nullptr);
  recording_.reset();
}

inline void AuditRecorder::count_seen(SampleClass which) {
  ++recording_->counts.seen;
  ++recording_->counts.seen_by_class[which];
}

void AuditRecorder::on_admitted(const Session& session, const Command& command, Request& request) {
  if ((command.op != Op::kGet && command.op != Op::kSet) || !recording_->sample.prefix.empty() ||
      !takes_passwords(session.door)) {
    return admit_any(session, command, request);
  }
  const auto which = sample_class_of(request);
  count_seen(which);
  if (const ByteView key = command.args[0]; is_key_sampled(recording_->sample, key, which, request))
      [[unlikely]] {
    follow(session, command, request, {&key, 1});
  }
}

[[gnu::noinline]] void AuditRecorder::admit_any(const Session& session, const Command& command,
                                                Request& request) {
  if (is_once(command.op)) {
    return admit_any(session, decoded(command.args[0]), request);
  }
  if (is_protocol_probe(session, command, request)) {
    return;
  }
  const auto& sample = recording_->sample;
  const auto which = sample_class_of(request);
  bool is_covered = false;
  boost::container::small_vector<ByteView, 4> keys;
  each_key(command, [&](ByteView key) {
    if (!sample.covers(key)) {
      return;
    }
    is_covered = true;
    if (is_key_sampled(sample, key, which, request)) {
      keys.push_back(key);
    }
  });
  const bool is_keyless = !is_covered && sample.prefix.empty() && reaches_unnamed_keys(command);
  if (is_covered || is_keyless) {
    count_seen(which);
  }
  if (!keys.empty() || (is_keyless && ++keyless_requests_ % sample.one_in[which] == 0)) {
    follow(session, command, request, {keys.data(), keys.size()});
  }
}

std::optional<Unchecked> AuditRecorder::foresee(const Keyspace& keyspace, const Command& command,
                                                const Request& request) const {
  if (const auto reason = foresee_unchecked(keyspace, command, request)) {
    return reason;
  }
  return epoch() ? std::nullopt : std::optional(Unchecked::kRecovery);
}

[[gnu::noinline]] void AuditRecorder::follow(const Session& session, const Command& command,
                                             Request& request, std::span<const ByteView> keys) {
  const auto* const keyspace = deps_.cluster.keyspaces.of(session);
  const auto& sample = recording_->sample;
  const auto which = sample_class_of(request);
  if (keyspace == nullptr || (!keys.empty() && keys.front() == status::kProbeKey)) {
    --recording_->counts.seen;
    --recording_->counts.seen_by_class[which];
    return;
  }
  const bool is_write = request.access == Request::Access::kWrite;
  if (is_write && keyspace->conflict == Conflict::kLww &&
      request.kind == LeaderlessOperation::kKind &&
      static_cast<const LeaderlessOperation&>(request).has_context()) {
    for (const auto key : keys) {
      recording_->add(AuditContextWrite{audit_hash(sample.seed, key)});
    }
  }
  if (const auto reason = foresee(*keyspace, command, request)) {
    return recording_->skip(*reason);
  }
  const auto bytes = Probe::bytes_for(*keyspace, keys);
  if (!recording_->reserve(bytes)) {
    ++recording_->counts.dropped;
    return;
  }
  auto followed = list_followed_keys(sample, *keyspace, keys);
  const auto current = epoch().value_or(0);
  AuditRequest record{
      .is_write = is_write,
      .is_leaderless = keyspace->leaderless(),
      .epoch = current,
      .partition = command.op == Op::kWatch ? followed.keys.front().partition : PartitionId(),
      .keyspace = keyspace->name,
      .sample_class = which,
      .has_several_keys = followed.keys.size() > 1,
      .lineage = keyspace->leaderless() ? lineage_of(*keyspace, current) : 0,
      .is_merged = keyspace->leaderless() && keyspace->conflict == Conflict::kMerge};
  recording_->begin(record);
  request.probe = std::make_unique<Probe>(*this, request, std::move(record), std::move(followed),
                                          keyspace->first_partition, bytes);
}

void AuditRecorder::finish(const Session& session, const Request& request, AuditRequest& record,
                           FollowedKeys& followed) {
  if (epoch() != record.epoch) {
    return recording_->skip(Unchecked::kRecovery);
  }
  std::optional<Unchecked> unchecked;
  bool is_dropped = false;
  for (auto& key : followed.keys) {
    auto one = record;
    if (const auto reason = locate(session, request, key, one)) {
      unchecked = reason;
      continue;
    }
    if (record.ended == 0) {
      recording_->end(record);
      // Not at its arrival, when a KV.SESSION may still have been queued ahead of it.
      if (session.audit_number == 0) {
        deps_.sessions.at(session.id).audit_number = ++last_session_;
      }
      record.client = describe_audited_client(session);
      one.client = record.client;
    }
    one.ended = record.ended;
    one.ended_us = record.ended_us;
    one.session = session.audit_number;
    one.key = key.hash;
    one.key_name = std::move(key.name);
    one.prefix = std::move(key.prefix);
    is_dropped = !recording_->add(one) || is_dropped;
  }
  recording_->counts.dropped += is_dropped ? 1 : 0;
  // With conflict=merge, the records serve only to count stale reads.
  if (unchecked || record.is_merged) {
    recording_->skip(unchecked.value_or(Unchecked::kConflictRule));
  }
}

std::optional<Unchecked> AuditRecorder::locate(const Session& session, const Request& request,
                                               FollowedKey& key, AuditRequest& record) const {
  if (record.is_leaderless) {
    return fill_version(session.receipt, key, record);
  }
  const auto watched = record.partition;
  if (const auto reason = fill_position(session, request, key.partition, record)) {
    return reason;
  }
  // A local WATCH has just read all partitions, but its receipt describes the first.
  if (watched && !request.is_forwarded()) {
    record.partition = watched;
    record.position = deps_.partitions.find(watched)->machine().applied().value();
  }
  return std::nullopt;
}

// The other replicas would only repeat the leader's records.
bool AuditRecorder::observes(PartitionId partition) const {
  if (recording_ == nullptr || partition == kMetaPartition) {
    return false;
  }
  const auto* const replica = deps_.partitions.find(partition);
  return replica != nullptr && replica->raft().leader() == deps_.runtime.self();
}

void AuditRecorder::on_key_changed(PartitionId partition, ByteView key) {
  if (recording_ != nullptr && recording_->sample.covers(key)) {
    if (const auto hash = recording_->sample.pick(key, SampleClass::kStrong); hash != 0)
        [[unlikely]] {
      add_change(partition, hash);
    }
  }
}

[[gnu::noinline]] void AuditRecorder::add_change(PartitionId partition, std::uint64_t hash) {
  const auto* const replica = deps_.partitions.find(partition);
  if (const auto current = epoch(); current && recording_ != nullptr && replica != nullptr) {
    recording_->add(AuditChange{*current, partition, replica->machine().applied(), hash});
  }
}

std::optional<std::uint64_t> AuditRecorder::epoch() const {
  return deps_.members.is_recovering() ? std::nullopt
                                       : std::optional(deps_.cluster.membership.token_id().value());
}

}  // namespace kvorum::node
