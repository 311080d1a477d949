#include "node/audit/recorder.h"

#include <utility>

#include "base/checksum.h"
#include "model/keys.h"
#include "model/status/node_status.h"
#include "node/advisor/key_prefix.h"
#include "node/audit/position.h"
#include "node/ordered/partition.h"
#include "node/version.h"

namespace kvorum::node {

// Stands in front of the probe that another module has given the request.
class AuditRecorder::Probe final : public ReplyProbe {
 public:
  static std::size_t bytes_for(const AuditRequest& record) {
    return block_bytes(sizeof(Probe)) + string_bytes(record.keyspace.size()) +
           string_bytes(record.prefix.size());
  }

  Probe(AuditRecorder& recorder, Request& request, AuditRequest record)
      : recorder_(recorder),
        recording_(recorder.recording_),
        request_(&request),
        inner_(std::move(request.probe)),
        record_(std::move(record)) {}

  // Without a reply, the client has left, or an error has taken the request's place.
  ~Probe() override {
    if (const auto recording = recording_.lock()) {
      recording->release(bytes_for(record_));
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
      recording->release(bytes_for(record_));
      recorder_.finish(session, *request_, record_);
    }
  }

 private:
  AuditRecorder& recorder_;
  std::weak_ptr<AuditRecording> recording_;
  const Request* request_;
  std::unique_ptr<ReplyProbe> inner_;
  AuditRequest record_;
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

inline void AuditRecorder::admit_key(const Session& session, const Command& command,
                                     Request& request, ByteView key) {
  ++recording_->counts.seen;
  if (const auto hash = recording_->sample.pick(key); hash != 0) [[unlikely]] {
    follow(session, command, request, key, hash);
  }
}

void AuditRecorder::on_admitted(const Session& session, const Command& command, Request& request) {
  if ((command.op == Op::kGet || command.op == Op::kSet) && recording_->sample.prefix.empty()) {
    return admit_key(session, command, request, command.args[0]);
  }
  admit_any(session, command, request);
}

[[gnu::noinline]] void AuditRecorder::admit_any(const Session& session, const Command& command,
                                                Request& request) {
  if (is_once(command.op)) {
    return admit_any(session, decoded(command.args[0]), request);
  }
  const auto& sample = recording_->sample;
  std::optional<ByteView> first;
  each_key(command, [&](ByteView key) {
    if (!first && sample.covers(key)) {
      first = key;
    }
  });
  if (first) {
    admit_key(session, command, request, *first);
  } else if (sample.prefix.empty() && reaches_unnamed_keys(command)) {
    ++recording_->counts.seen;
    if (++keyless_requests_ % sample.one_in == 0) {
      follow(session, command, request, {}, 0);
    }
  }
}

[[gnu::noinline]] void AuditRecorder::follow(const Session& session, const Command& command,
                                             Request& request, ByteView key, std::uint64_t hash) {
  const auto* const keyspace = deps_.cluster.keyspaces.of(session);
  if (keyspace == nullptr || key == status::kProbeKey) {
    --recording_->counts.seen;
    return;
  }
  if (const auto reason = foresee_unchecked(*keyspace, command, request)) {
    return recording_->skip(*reason);
  }
  // An older host reports an index even if the wait was ended before it had read.
  if (request.kind == Request::Kind::kForwardedBlocking &&
      !deps_.cluster.version.allows(kConfirmedPopsSince)) {
    return recording_->skip(Unchecked::kNoPosition);
  }
  const auto current = epoch();
  if (!current) {
    return recording_->skip(Unchecked::kRecovery);
  }
  AuditRequest record{
      .is_write = request.access == Request::Access::kWrite,
      .is_leaderless = keyspace->leaderless(),
      .epoch = *current,
      .partition = command.op == Op::kWatch ? keyspace->partition_of(slot_of(key)) : PartitionId(),
      .key = hash,
      .keyspace = keyspace->name,
      .prefix = std::string(prefix_of_key(key).text)};
  if (!recording_->reserve(Probe::bytes_for(record))) {
    ++recording_->counts.dropped;
    return;
  }
  recording_->begin(record);
  request.probe = std::make_unique<Probe>(*this, request, std::move(record));
}

void AuditRecorder::finish(const Session& session, const Request& request, AuditRequest& record) {
  if (epoch() != record.epoch) {
    return recording_->skip(Unchecked::kRecovery);
  }
  const auto watched = record.partition;
  if (const auto reason = fill_position(session, request, record)) {
    return recording_->skip(*reason);
  }
  // A local WATCH has just read all partitions, but its receipt describes the first.
  if (watched && !request.is_forwarded() && !record.is_leaderless) {
    record.partition = watched;
    record.position = deps_.partitions.find(watched)->machine().applied().value();
  }
  // Not at its arrival, when a KV.SESSION may still have been queued ahead of it.
  if (session.audit_number == 0) {
    deps_.sessions.at(session.id).audit_number = ++last_session_;
  }
  record.session = session.audit_number;
  recording_->end(record);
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
    if (const auto hash = recording_->sample.pick(key); hash != 0) [[unlikely]] {
      add_change(partition, hash);
    }
  }
}

[[gnu::noinline]] void AuditRecorder::add_change(PartitionId partition, std::uint64_t hash) {
  const auto* const replica = deps_.partitions.find(partition);
  if (const auto current = epoch(); current && recording_ != nullptr && replica != nullptr) {
    recording_->add({*current, partition, replica->machine().applied(), hash});
  }
}

std::optional<std::uint64_t> AuditRecorder::epoch() const {
  return deps_.members.is_recovering() ? std::nullopt
                                       : std::optional(deps_.cluster.membership.token_id().value());
}

}  // namespace kvorum::node
