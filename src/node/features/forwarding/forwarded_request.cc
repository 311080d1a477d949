#include "node/features/forwarding/forwarded_request.h"

#include <algorithm>

#include "base/mutant.h"
#include "commands/arguments.h"
#include "model/calls.h"
#include "model/keyspaces/partitions.h"
#include "model/levels/level_table.h"
#include "node/base/cluster/keyspace_change.h"
#include "node/base/session/range_read.h"
#include "node/replication/ordered/streamed_reply.h"

namespace kvorum::node {
namespace {

Request::Access access_of(Op op) {
  return op == Op::kWatch ? Request::Access::kNone
         : is_write(op)   ? Request::Access::kWrite
                          : Request::Access::kRead;
}

Error malformed_reply() { return {ErrorCode::kUnknown, "another node sent a malformed reply"}; }

// Of a blocking command (node/features/blocking/request.h).
bool ends_with_disconnect(ByteView reply) {
  if (!kv::is_recorded_error(reply)) {
    return false;
  }
  const auto code = kv::recorded_error(reply).code;
  return code == ErrorCode::kMoved || code == ErrorCode::kNoLeader;
}

}  // namespace

std::vector<PartitionId> covered_partitions(const KeyspaceTable& table, const Keyspace& keyspace,
                                            const Command& command) {
  const auto own = partitions_of(keyspace);
  std::vector<PartitionId> covered(own.begin(), own.end());
  for (const auto& other : table.keyspaces) {
    if (command.op == Op::kFlush && command.number != 0 && other.id != keyspace.id &&
        flushes_all(keyspace, other)) {
      const auto ids = partitions_of(other);
      covered.insert(covered.end(), ids.begin(), ids.end());
    }
  }
  if (KVORUM_MUTANT(kSkippedPartition) && covered.size() > 1) {
    covered.pop_back();
  }
  return covered;
}

ForwardedRequest::ForwardedRequest(const Deps& deps, const Terms& terms, const Keyspace& keyspace,
                                   Op op, Form form)
    : DataRequest(form == Form::kBlocking ? Kind::kForwardedBlocking : Kind::kForwarded,
                  access_of(op), terms),
      deps_(deps),
      op_(op),
      form_(form),
      has_partition_scope_(keyspace.partition_scope && keyspace.partitions > 1) {}

ForwardedRequest::ForwardedRequest(const Deps& deps, const Terms& terms, RequestPtr routed)
    : DataRequest(Kind::kForwarded, routed->access, terms),
      deps_(deps),
      op_(Op::kNoop),
      form_(Form::kLocal),
      has_partition_scope_(true),
      lane_adds_receipt_(terms.with_receipt),
      routed_(std::move(routed)) {
  terms_.with_receipt = false;                 // the lane's reply includes it
  saved_command.swap(routed_->saved_command);  // a long one is never encoded twice
}

bool ForwardedRequest::suits_local_lane(const Session& connection, const Terms& terms,
                                        bool is_read) {
  // That level promises the connection's order across partitions.
  return !connection.pubsub.tracking.on && !connection.transaction.is_watching() &&
         !(is_read && terms.met.kind == LevelKind::kSequential);
}

bool ForwardedRequest::follows_remote_lane(const Session& connection) {
  const auto last = std::find_if(connection.queue.rbegin(), connection.queue.rend(),
                                 [](const Pending& ahead) { return !ahead.is_passive(); });
  return last != connection.queue.rend() && last->request->is_forwarded() &&
         static_cast<const ForwardedRequest&>(*last->request).form_ != Form::kLocal;
}

void ForwardedRequest::divert(const Deps& deps, Session& connection, Pending& pending) {
  const auto& routed = *pending.request;
  const bool is_read = routed.kind == Kind::kOrderedRead;
  if ((!is_read && routed.kind != Kind::kOrderedWrite) || !routed.partition ||
      routed.may_redirect || pending.filter != nullptr) {
    return;
  }
  const auto& terms = static_cast<const DataRequest&>(routed).terms();
  // Such reads overlap without lanes (OrderedRead::may_follow).
  const bool joins_reads = is_read && is_linearizable(terms.met) && connection.only_reads &&
                           connection.started > 0 && connection.started == connection.queue.size();
  if (!joins_reads && suits_local_lane(connection, terms, is_read)) {
    pending.request = make_pooled<ForwardedRequest>(deps.sessions.pool(), deps, terms,
                                                    std::move(pending.request));
    pending.charge.add(sizeof(ForwardedRequest));
  }
}

void ForwardedRequest::restrict_to(std::span<const PartitionId> only) {
  division_ = std::make_unique<Division>();
  division_->restrict_to(only);
}

PartitionId ForwardedRequest::pipeline_id(const Session& session) const {
  constexpr PartitionId::rep kForwardedBit = PartitionId::rep{1} << 31;
  constexpr PartitionId::rep kLocalBit = PartitionId::rep{1} << 30;
  // Except on the Cluster port, a partition can have a lane of each type, so they take turns.
  if (form_ == Form::kLocal && session.door != Door::kCluster) {
    return PartitionId(kForwardedBit | kLocalBit);
  }
  return PartitionId(kForwardedBit | (has_partition_scope_ ? 0 : terms_.partition.value()));
}

bool ForwardedRequest::is_overdue(const Session& session) const {
  return deps_.runtime.now().mono - std::max(session.queue.front().arrived, session.stalled) >=
         deps_.runtime.options().request_timeout;
}

// Whether the lanes of several partitions have been busy since all were idle.
bool ForwardedRequest::follows_other_partition(const Session& session) const {
  for (auto i = session.started - 1; i > 0; --i) {
    if (const auto& request = *session.queue[i - 1].request; request.is_forwarded()) {
      const auto& ahead = static_cast<const ForwardedRequest&>(request);
      return ahead.overlaps_ || ahead.terms_.partition != terms_.partition;
    }
  }
  return false;
}

Result<void> ForwardedRequest::start(Session& session, const Command& command) {
  if (!calls_.empty()) [[unlikely]] {  // Pending::has_run
    return {};
  }
  auto& pending = session.queue[session.started - 1];
  form_ == Form::kLocal ? submit_local(session, pending, command)
                        : submit_remote(session, pending, command);
  overlaps_ = calls_.size() > 1 || (has_partition_scope_ && follows_other_partition(session));
  if (session.started == 1 && pending.arrived <= session.timed_out_at && is_overdue(session)) {
    cancel(session);  // it has waited behind a request that timed out
  } else if (is_pipelined()) {
    session.started_in = pipeline_id(session);
  }
  return {};
}

void ForwardedRequest::submit_local(Session& session, Pending& pending, const Command& command) {
  auto& call = calls_.emplace_back();
  call.partition = terms_.partition;
  call.writes = access == Access::kWrite;
  auto& saved = routed_->saved_command;
  saved.swap(saved_command);
  Pending routed{.request = std::move(routed_),
                 .arrived = pending.arrived,
                 .charge = std::move(pending.charge),
                 .is_once = pending.is_once};
  pending.charge = {*session.account, MemoryKind::kRequests,
                    sizeof(Pending) + sizeof(ForwardedRequest) + pending.brief.all.size};
  auto& lane = deps_.local.lane_of(session, call.partition);
  saved.empty() ? lane.submit(call, std::move(routed), command)
                : lane.submit(call, std::move(routed), decoded(saved));
}

void ForwardedRequest::submit_remote(Session& session, Pending& pending, const Command& command) {
  if (form_ == Form::kByKeys || form_ == Form::kEverywhere) {
    divide(session, command, pending.charge);
    if (!deps_.cluster.keyspaces.of(session)->split) {  // else on_split() may need it
      Bytes().swap(saved_command);
    } else if (saved_command.empty()) {
      encode(command, saved_command);
    }
  } else {
    auto& call = calls_.emplace_back();
    call.partition = terms_.partition;
    saved_command.empty() ? encode(command, call.command) : call.command.swap(saved_command);
  }
  pending.charge.add(calls_.size() * sizeof(LaneCall));
  // Also without eviction, because the host's advisor needs it.
  const bool touches =
      pending.brief.spec != nullptr && AccessTracker::touches(session, *pending.brief.spec);
  runs_script_ = is_script(command);
  const auto flags =
      static_cast<std::uint8_t>((touches ? CallHead::kTouches : 0) | CallHead::flag_of(sent_by));
  const auto& met = terms_.met;
  for (auto& call : calls_) {
    call.head = {0, 0, met.bound_ms, met.bound_versions, met.kind, met.w, met.r, flags};
    call.writes = access == Access::kWrite;
    call.blocks = form_ == Form::kBlocking;
    deps_.remote.lane_of(session, call.partition).submit(call);
  }
}

void ForwardedRequest::divide(const Session& session, const Command& command, Charge& charge) {
  const auto& keyspaces = deps_.cluster.keyspaces;
  const auto& keyspace = *keyspaces.of(session);
  if (division_ == nullptr) {
    division_ = std::make_unique<Division>();
  }
  auto parts =
      form_ == Form::kByKeys
          ? division_->divide_keys(keyspace, command)
          : division_->repeat(covered_partitions(keyspaces.table(), keyspace, command), command);
  charge.add(division_->memory_bytes());
  calls_.resize(parts.size());
  for (std::size_t i = 0; i < parts.size(); ++i) {
    calls_[i].partition = parts[i].partition;
    calls_[i].command = std::move(parts[i].command);
    charge.add(form_ == Form::kEverywhere ? calls_[i].command.size() : 0);
  }
}

bool ForwardedRequest::ready(Session& session) {
  if (reply_.empty()) {
    if (redirect || !receive(session)) {
      return false;
    }
    const auto& first = calls_.front();
    first.result.type == ReplyHead::Type::kRedirect && !first.is_unwanted ? follow_redirect(session)
                                                                          : conclude(session);
  }
  if (form_ == Form::kBlocking && ends_with_disconnect(reply_)) {
    deps_.sessions.connections().close_after_replies(session.id);
    return false;
  }
  if (reply_.size() <= kReplyPartBytes) {
    return !redirect;
  }
  if (!deps_.sessions.has_room(session)) {
    return false;
  }
  auto& writer = deps_.sessions.reply(session);
  if (!unsent_) {
    unsent_.emplace(reply_);
    if (terms_.with_receipt && !has_failed_) {
      auto ahead = session.receipt;
      ahead.node = deps_.runtime.self();
      writer.receipt_ahead(ahead);
      writer.array(2);
    }
  }
  unsent_->write_part(kReplyPartBytes, writer);
  if (unsent_->remaining_bytes() > 0) {
    deps_.runtime.yield(session.id);
  }
  return unsent_->remaining_bytes() == 0;
}

bool ForwardedRequest::receive(Session& session) {
  if (session.ends) {
    unblock(Error{ErrorCode::kNoAuth, {}});
  } else if (is_blocked()) {
    deps_.cluster.keyspaces.unblock_if_closed(session, *this);
  }
  if (calls_.size() > 1 && access == Access::kRead) {
    std::size_t bytes = 0;
    for (const auto& call : calls_) {
      bytes += call.result.body_bytes;
    }
    for (auto& call : calls_) {
      call.is_unwanted = call.is_unwanted || deps_.memory.is_too_long(bytes);
    }
  }
  bool is_done = true;
  for (auto& call : calls_) {
    if (!call.is_done) {
      call.lane->await(call);
    }
    is_done = is_done && call.is_done;
  }
  return is_done && (session.pubsub.tracking.gate == nullptr || passes_gate(session));
}

bool ForwardedRequest::passes_gate(Session& session) const {
  boost::container::small_vector<ReplyPosition, 1> positions;
  for (const auto& call : calls_) {
    const auto& result = call.result;
    positions.push_back({call.partition, Index(result.index), result.logged_at(), result.path});
  }
  return session.pubsub.tracking.gate->admits(session, {positions.data(), positions.size()});
}

void ForwardedRequest::follow_redirect(Session& session) {
  const auto& call = calls_.front();
  Reader body(call.body());
  Reader appendix(call.appendix());
  const auto slot = appendix.varint();
  const Duration blocked(static_cast<Duration::rep>(appendix.varint()));
  if (Command command; !(may_redirect || call.blocks) || !decode(body, command) ||
                       command.op != op_ || !appendix.done() || slot >= kSlotCount) {
    return fail_with(session, malformed_reply());
  }
  saved_command = call.body();
  redirect = Slot(static_cast<Slot::rep>(slot));
  session.blocked_before = blocked;
  session.stalled = deps_.runtime.now().mono;
  call.lane->finish(call);
}

void ForwardedRequest::conclude(Session& session) {
  const auto& first = calls_.front();
  if (first.is_unwanted) {
    return fail_with(session, MemoryBudget::too_long());
  }
  if (form_ != Form::kLocal && !std::ranges::all_of(calls_, &LaneCall::has_valid_reply)) {
    return fail_with(session, malformed_reply());
  }
  adopt_position(session);
  // A job is about as large as the reply that has it, or as the command that names it.
  const auto job_bytes = std::max(first.body().size(), runs_script_ ? 0 : first.command.size());
  deps_.sessions.note_taken(session, {(first.result.taken & ReplyHead::kHasPopped) != 0,
                                      (first.result.taken & ReplyHead::kHasRemoved) != 0,
                                      static_cast<std::uint32_t>(job_bytes)});
  reply_ = first.body();
  if (calls_.size() > 1 || op_ == Op::kRange) {
    merge();
  }
  if (probe != nullptr && kv::is_recorded_error(reply_)) {
    probe->on_lane_error(kv::recorded_error(reply_).code);
  }
  if (kv::is_recorded_error(reply_) && (calls_.size() > 1 || first.result.path == Path::kNone)) {
    return fail_with(session, kv::recorded_error(reply_));
  }
  if (terms_.with_receipt || (op_ != Op::kDump && op_ != Op::kDigest)) {  // as in OrderedRead
    fill_receipt(session.receipt);
  }
  if (first.result.hit != ReplyHead::Hit::kUnknown) {
    hit = first.result.hit == ReplyHead::Hit::kYes;
  }
  if (op_ == Op::kWatch) {
    return adopt_watches(session);
  }
  for (const auto& call : calls_) {
    if (call.result.appendix_bytes > 0) {
      deps_.authorizer.log_script_denials(session, call.appendix());
    }
  }
}

void ForwardedRequest::merge() {
  std::vector<ByteView> replies(calls_.size());
  std::ranges::transform(calls_, replies.begin(), &LaneCall::body);
  const auto error = first_failure(replies, access == Access::kWrite);
  auto whole = error ? std::nullopt : division_->merge(replies);
  reply_ = merged_ = whole ? std::move(*whole) : record_error(error.value_or(malformed_reply()));
}

void ForwardedRequest::fail_with(Session& session, const Error& error) {
  const auto failure = session.queue.front().failure(error);
  has_failed_ = true;
  reply_ = merged_ = record_error(failure);
  begin_receipt(session.receipt);
  session.receipt.outcome = outcome_of(failure.code);
  if (is_timeout(error.code)) {
    session.note_timeout();
  }
  if (form_ != Form::kBlocking && is_overdue(session)) {
    session.timed_out_at = deps_.runtime.now().mono;
  }
  if (op_ == Op::kWatch) {
    Watches::abort_exec(session, decoded(calls_.front().command).args[0], calls_.front().partition);
  }
}

void ForwardedRequest::adopt_position(Session& session) const {
  for (const auto& call : calls_) {
    if (call.result.written_index != 0) {
      session.writes.add({call.partition}, {call.result.written_index, call.result.written_acks});
    }
    session.raise_bound(call.partition, call.seen());
  }
  if (const auto& first = calls_.front(); overlaps_) {
    session.see_several_partitions();
  } else if (first.result.seen_index != 0) {
    session.see(first.partition, session.lower_bound(first.partition));
  }
}

void ForwardedRequest::adopt_watches(Session& session) {
  std::vector<Watched> found;
  for (const auto& call : calls_) {
    Reader reader(call.appendix());
    do {
      found.push_back({Bytes(reader.bytes()), call.partition, Version{reader.varint()},
                       Index(reader.varint())});
    } while (reader.ok() && !reader.done());
    if (!reader.ok()) {
      return fail_with(session, malformed_reply());
    }
  }
  if (const auto added = Watches::add(session, std::move(found)); !added) {
    fail_with(session, added.error());
  }
}

void ForwardedRequest::fill_receipt(Receipt& receipt) const {
  const auto& result = calls_.front().result;
  begin_receipt(receipt);
  receipt.path = result.path;
  receipt.coordinator = calls_.front().host;
  receipt.index = Index(result.index);
  receipt.version = Version{result.version};
  receipt.tag = result.has_position != 0 ? 0 : result.tag;
  receipt.position = result.logged_at().position();
  receipt.term = Term(result.term);
  receipt.replicas = result.replicas;
  receipt.durable = result.durable != 0;
  receipt.client = result.client;
  receipt.seq = result.seq;
  receipt.divided = form_ == Form::kByKeys && op_ != Op::kWatch;
  for (const auto& call : calls_) {
    receipt.age_ms = std::max<std::int64_t>(receipt.age_ms, call.result.age_ms);
  }
}

void ForwardedRequest::reply(Session& session) {
  auto& writer = deps_.sessions.reply(session);
  const bool with_receipt = terms_.with_receipt && !has_failed_;
  if (with_receipt && !unsent_) {
    writer.array(2);
  }
  unsent_ ? unsent_->write_rest(writer) : kv::replay_own(reply_, writer);
  if (with_receipt) {
    deps_.sessions.reply_receipt(session.receipt, writer);
  }
  for (const auto& call : calls_) {
    call.lane->finish(call);
  }
  if (form_ == Form::kBlocking) {
    session.discount_wait(deps_.runtime.now().mono);
  }
}

std::optional<Error> ForwardedRequest::cancel(Session&) {
  for (auto& call : calls_) {
    if (!call.is_done) {
      call.lane->cancel(call);
    }
  }
  return std::nullopt;
}

// The hosts answer the calls that they have.
std::optional<Error> ForwardedRequest::on_keyspace_dropped(Session& session, bool started) {
  if (started) {
    return std::nullopt;
  }
  if (op_ == Op::kWatch) {
    Watches::abort_exec(session, decoded(saved_command).args[0], terms_.partition);
  }
  return deps_.cluster.keyspaces.missing();
}

Request::AfterSplit ForwardedRequest::on_split(Session& session, bool) {
  const auto is_returned = [](const LaneCall& call) {
    return call.result.type == ReplyHead::Type::kReturned;
  };
  const auto may_repeat = [&](const ForwardedRequest& one) {
    return one.access == Access::kWrite ? std::ranges::all_of(one.calls_, is_returned)
                                        : std::ranges::any_of(one.calls_, is_returned);
  };
  // Repeating a divided read would put it after a later request that has run in one of its
  // partitions.
  const auto is_overtaken = [&] {
    for (auto i = session.started; i > 0 && session.queue[i - 1].request.get() != this; --i) {
      const auto& request = *session.queue[i - 1].request;
      if (!request.is_forwarded()) {
        continue;
      }
      const auto& later = static_cast<const ForwardedRequest&>(request);
      if (!may_repeat(later) && std::ranges::any_of(later.calls_, [this](const LaneCall& call) {
            return result_in(call.partition) != nullptr;
          })) {
        return true;
      }
    }
    return false;
  };
  if (!calls_.empty()) {
    const bool is_divided = form_ == Form::kByKeys || form_ == Form::kEverywhere;
    if (!may_repeat(*this) || !reply_.empty() || (is_divided && saved_command.empty()) ||
        !std::ranges::all_of(calls_, &LaneCall::is_done) ||
        (!std::ranges::all_of(calls_, is_returned) && is_overtaken())) {
      return AfterSplit::kStays;
    }
    if (!is_divided) {
      saved_command = std::move(calls_.front().command);
    }
    for (const auto& call : calls_) {
      call.lane->finish(call);
    }
  }
  terms_.with_receipt = terms_.with_receipt || lane_adds_receipt_;
  return AfterSplit::kNeedsRoute;
}

bool ForwardedRequest::has_open_write() const {
  if (form_ == Form::kBlocking) {
    return !calls_.empty() && calls_.front().may_pop && !calls_.front().is_done;
  }
  return calls_.empty() || std::ranges::any_of(calls_, [](const LaneCall& call) {
           return !call.is_done || call.result.type == ReplyHead::Type::kRedirect;
         });
}

bool ForwardedRequest::is_unrepeatable_read(bool is_followed) const {
  return access == Access::kRead && (form_ == Form::kByKeys || form_ == Form::kEverywhere) &&
         !std::ranges::all_of(calls_, &LaneCall::is_done) &&
         (saved_command.empty() || (is_followed && calls_.size() > 1));
}

bool ForwardedRequest::unblock(const std::optional<Error>& error) {
  if (!is_blocked()) {
    return false;
  }
  is_unblocked_ = true;
  Bytes recorded;
  error ? kv::ReplyRecorder(recorded).error(*error) : kv::ReplyRecorder(recorded).nil_array();
  static_cast<RemoteLane*>(calls_.front().lane)->unblock(std::move(recorded));
  return true;
}

}  // namespace kvorum::node
