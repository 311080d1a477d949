#include "node/features/forwarding/hosted_lane.h"

#include <algorithm>

#include "base/checksum.h"
#include "base/mutant.h"
#include "commands/arguments.h"
#include "kv/commands/execute.h"
#include "kv/commands/opcodes.h"
#include "model/levels/level_table.h"
#include "node/base/session/immediate.h"
#include "node/features/forwarding/host_selector.h"
#include "node/features/forwarding/lane.h"

namespace kvorum::node {
namespace {

// With so many bytes of requests in progress, a lane starts no further one.
constexpr std::size_t kMaxHostedRequestBytes = std::size_t{4} << 20;
// A buffer up to this size is reused.
constexpr std::size_t kKeptBufferBytes = std::size_t{8} << 10;

bool is_encoded_command(ByteView bytes) {
  Command command;
  Reader reader(bytes);
  return decode(reader, command);
}

bool are_keys_in(const Keyspace& keyspace, PartitionId partition, const Command& watch) {
  return std::ranges::all_of(
      watch.args, [&](ByteView key) { return keyspace.partition_of(slot_of(key)) == partition; });
}

bool is_malformed_call(const Command& command) {
  if (command.op == Op::kWatch) {
    return command.args.empty();
  }
  return kv::any_command(command, [](const Command& one) {
    return !kv::well_formed(one) || (is_once(one.op) && !is_encoded_command(one.args[0]));
  });
}

}  // namespace

HostedLane::HostedLane(HostedLanes& all)
    : all_(all),
      session_(all.deps_.sessions.open_hosted(*this)),
      wait_(all.deps_.runtime, session_,
            [this](const ReplyHead& head, Bytes body) {
              body_ = std::move(body);
              send(head);
            }),
      active_at_(all.deps_.runtime.now().mono),
      input_charge_(*session_.account, MemoryKind::kInput),
      output_charge_(*session_.account, MemoryKind::kOutput) {
  session_.charges.fixed.add(sizeof(HostedLane) + kEmptyDequeBytes);
}

void HostedLane::consume(ByteView bytes) {
  active_at_ = all_.deps_.runtime.now().mono;
  input_ += bytes;
  admit_calls();
}

void HostedLane::admit_calls() {
  ByteView rest = input_;
  std::size_t incomplete_bytes = 0;
  bool proceeds = true;
  while (proceeds && !returned_ && !is_cut_ && rest.size() >= sizeof(CallHead)) {
    Reader reader(rest);
    const auto head = reader.fixed<CallHead>();
    const auto context = reader.take(head.context_bytes);
    const auto command = reader.take(head.command_bytes);
    if (!reader.ok()) {
      incomplete_bytes = sizeof head + head.context_bytes + head.command_bytes;
      break;
    }
    const auto record_bytes = rest.size() - reader.rest().size();
    if (record_bytes > batch_bytes_) {
      batch_bytes_ = rest.size();
      batch_arrived_ = all_.deps_.runtime.now().mono;
    }
    proceeds = wait_.on_record(head) || admit(head, context, command);
    if (proceeds) {
      batch_bytes_ -= record_bytes;
      rest = reader.rest();
    }
  }
  if (const auto taken = input_.size() - rest.size(); taken > 0) {
    input_.capacity() > kKeptBufferBytes ? Bytes(rest).swap(input_) : void(input_.erase(0, taken));
  }
  if (input_.empty()) {
    held_since_.reset();  // a timeout counts only for the calls that have waited behind it
  }
  if (!proceeds || !make_room(incomplete_bytes)) {
    all_.paused_.insert(session_.id);
  } else if (!returned_) {
    release();
  }
  charge_buffers();
}

bool HostedLane::make_room(std::size_t record_bytes) {
  // The last piece may bring further calls.
  const auto needed = std::min(record_bytes + kChunkBytes, kMaxReservedBytes);
  if (record_bytes <= kChunkBytes || needed <= input_.capacity()) {
    return true;
  }
  if (!session_.account->has_hosted_room(needed)) {
    return false;
  }
  input_.reserve(needed);
  return true;
}

bool HostedLane::admit(const CallHead& head, ByteView context, ByteView encoded) {
  const auto& deps = all_.deps_;
  const auto now = deps.runtime.now().mono;
  put_back_.clear();  // a further call shows that the last reply was delivered
  put_back_charge_ = {};
  auto& account = *session_.account;
  if (!has_room() ||
      (open_calls_ > 0 && (account.bytes(MemoryKind::kRequests) >= kMaxHostedRequestBytes ||
                           (account.is_under_pressure() && !account.is_small())))) {
    return false;
  }
  Command command;
  if (Reader reader(encoded);
      (!context.empty() && !adopt_context(context)) || partition_ == kMetaPartition ||
      static_cast<std::size_t>(head.level) >= std::size(kLevelRows) || !decode(reader, command) ||
      !kv::is_supported(command) || is_malformed_call(command)) {
    cut();
    return true;
  }
  if (!accepts(head, command)) {
    return true;
  }
  wait_.begin(head, held_since_.has_value());
  session_.jobs.writer = head.writer();
  Terms terms;
  terms.met = {head.level, head.bound_ms, head.bound_versions, head.w, head.r};
  terms.partition = partition_;
  auto request = all_.admission_->admit(session_, command, terms,
                                        (head.flags & CallHead::kTouches) != 0, batch_arrived_);
  if (!request || *request != nullptr) {
    held_since_.reset();
  } else if (const auto since = held_since_.value_or(now);
             now - since < deps.runtime.options().request_timeout) {
    held_since_ = since;
    return false;
  } else {
    request = std::unexpected(all_.admission_->held_too_long(session_, command));
  }
  ++open_calls_;
  deps.runtime.pacer().on_request();
  deps.pipeline.enqueue(
      session_,
      {.request = request ? std::move(*request)
                          : RequestPtr(std::make_unique<Refusal>(deps.sessions, request.error())),
       .arrived = now,
       .charge = {account, MemoryKind::kRequests, request_bytes(command)}},
      command);
  return true;
}

bool HostedLane::accepts(const CallHead& head, Command& command) {
  const auto& deps = all_.deps_;
  const auto* const keyspace = deps.cluster.keyspaces.of(session_);
  if (keyspace == nullptr || !keyspace->has(partition_) ||
      !takes_requests(deps.partitions.find(partition_)) ||
      (peer() != deps.runtime.self() &&
       (all_.is_stopping_ || !deps.partitions.group0().serves()))) {
    return_calls({});
  } else if ((head.flags & CallHead::kHasOtherHosts) != 0 &&
             all_.admission_->declines(session_, command)) {
    is_refusing_ = true;
    return_calls({});
  } else if (command.op == Op::kWatch && !are_keys_in(*keyspace, partition_, command)) {
    cut();
  } else if (is_once(command.op) && all_.admission_->needs_confirmation(command, partition_)) {
    return_calls(encoded(command));
  } else {
    return true;
  }
  return false;
}

bool HostedLane::adopt_context(ByteView context) {
  Reader reader(context);
  const PartitionId partition(static_cast<PartitionId::rep>(reader.varint()));
  session_.seen_partition = PartitionId(static_cast<PartitionId::rep>(reader.varint()));
  session_.seen_index = Index(reader.varint());
  session_.blocked_before = Duration(static_cast<Duration::rep>(reader.varint()));
  user_ = reader.bytes();
  if (reader.ok() && !reader.done() && (partition_ == kMetaPartition || partition == partition_)) {
    session_.raise_bound(partition, Index(reader.varint()));
  }
  if (partition_ == kMetaPartition) {
    partition_ = partition;
    const auto* const keyspace = all_.deps_.cluster.metadata.keyspace_of(partition);
    session_.keyspace = keyspace != nullptr ? keyspace->id : KeyspaceId();
  }
  return reader.done() && partition == partition_ && open_calls_ == 0;
}

void HostedLane::check_wait() {
  if (!wait_.is_active() || session_.queue.empty() || !peer()) {
    return;
  }
  wait_.check_origin(heard_at());
  const auto* const replica = all_.deps_.partitions.find(partition_);
  if (wait_.check_leader(replica == nullptr || replica->raft().leader())) {
    session_.queue.front().request->unblock(all_.deps_.groups.no_leader(partition_));
  }
}

void HostedLane::return_calls(Bytes replacement) {
  if (open_calls_ > 0) {
    returned_ = std::move(replacement);
    return;
  }
  returned_.emplace();
  body_ = std::move(replacement);
  send({.type = is_refusing_ ? ReplyHead::Type::kRefused : ReplyHead::Type::kReturned});
}

void HostedLane::on_popped(std::vector<Bytes> put_back) {
  put_back_ = std::move(put_back);
  put_back_charge_ = {*session_.account, MemoryKind::kRequests};
  for (const auto& command : put_back_) {
    put_back_charge_.add(sizeof(Bytes) + command.size());
  }
}

void HostedLane::put_back_undelivered() {
  // The origin passes on no part of a reply before it has all of it.
  const bool is_undelivered =
      is_abandoned_ || open_calls_ > 0 || unsent_bytes_ > 0 || KVORUM_MUTANT(kDeliveredPutBack);
  if (!is_undelivered || KVORUM_MUTANT(kNoPutBack)) {
    return;
  }
  const auto& table = all_.deps_.cluster.metadata.keyspaces();
  for (const auto& bytes : put_back_) {
    const auto command = decoded(bytes);
    const auto id = table.owner_of(partition_, slot_of_any_key(command).value_or(Slot()));
    if (auto* const replica = all_.deps_.partitions.find(id)) {
      replica->outbox().push(command, kPutBackOwner);
      all_.putting_back_.insert(id);
    }
  }
}

bool HostedLane::has_room() {
  if (!body_.empty()) {
    charge_buffers();  // a long reply is recorded in parts
  }
  return unsent_bytes_ < kChunkBytes;
}

bool HostedLane::has_memory(std::size_t reply_bytes) {
  lacks_memory_ = !session_.account->has_hosted_room(reply_bytes);
  return !lacks_memory_;
}

void HostedLane::on_finished(const Request& request) {
  CHECK(open_calls_ > 0, "a hosted lane has a reply without a call");
  auto head = take_result(session_, partition_, request);
  if (request.redirect) {
    head.type = ReplyHead::Type::kRedirect;
    body_ = request.saved_command;
    appendix_.clear();
    put_varint(appendix_, request.redirect->value());
    put_varint(appendix_, static_cast<std::uint64_t>(session_.blocked_before.count()));
  } else if (!session_.transaction.watched.empty()) {
    const auto transaction = std::exchange(session_.transaction, {});
    for (const auto& one : transaction.watched) {
      put_bytes(appendix_, one.key);
      put_varint(appendix_, one.version.packed);
      put_varint(appendix_, one.watched_at.value());
    }
  }
  send(head);
  if (--open_calls_ == 0 && returned_) {
    return_calls(std::move(*returned_));
  }
}

void HostedLane::on_returned(Bytes) {
  CHECK(open_calls_ > 0, "a hosted lane returns a request without a call");
  --open_calls_;
  return_calls({});
}

void HostedLane::send(ReplyHead head) {
  head.body_bytes = body_.size();
  head.appendix_bytes = appendix_.size();
  if (unsent_bytes_ == 0) {
    active_at_ = all_.deps_.runtime.now().mono;
  }
  unsent_bytes_ += sizeof head + body_.size() + appendix_.size();
  if (output_.empty() || output_.back().size() >= kChunkBytes) {
    output_.emplace_back();
  }
  put_fixed(output_.back(), head);
  if (body_.capacity() > kKeptBufferBytes) {
    output_.push_back(std::exchange(body_, {}));
    output_.emplace_back();
  } else {
    output_.back() += body_;
    body_.clear();
  }
  if (!appendix_.empty()) {
    output_.back() += std::exchange(appendix_, {});
  }
  charge_buffers();
  request_send();
}

void HostedLane::produce(Bytes& frame, std::size_t room) {
  auto& runtime = all_.deps_.runtime;
  const bool had_room = has_room();
  while (room > 0 && unsent_bytes_ > 0) {
    CHECK(!output_.empty(), "{} unsent bytes are in no buffer", unsent_bytes_);
    auto& first = output_.front();
    const auto part = ByteView(first).substr(output_offset_, room);
    frame += part;
    room -= part.size();
    unsent_bytes_ -= part.size();
    output_offset_ += part.size();
    active_at_ = runtime.now().mono;
    if (output_offset_ == first.size()) {
      output_offset_ = 0;
      output_.size() == 1 && first.capacity() <= kKeptBufferBytes ? first.clear()
                                                                  : output_.pop_front();
    }
  }
  charge_buffers();
  if (!had_room && has_room()) {
    session_.stalled = runtime.now().mono;
    runtime.wake(session_.id);
  }
}

void HostedLane::charge_buffers() {
  input_charge_.set(input_.capacity() + user_.size());
  output_charge_.set(body_.capacity() + std::max(unsent_bytes_ + output_offset_,
                                                 output_.empty() ? 0 : output_.front().capacity()));
}

void HostedLane::cut() {
  close();
  is_cut_ = true;
  if (!KVORUM_MUTANT(kLostCancellation) || !is_blocked(session_)) {
    all_.cut_.insert(session_.id);
  }
}

// At once, so that a blocked call takes no further element.
void HostedLane::on_broken(bool is_abandoned) {
  is_abandoned_ = is_abandoned;
  cut();
  all_.close_cut();
}

void HostedLane::tick() {
  auto& runtime = all_.deps_.runtime;
  check_wait();
  if (std::exchange(lacks_memory_, false)) {
    runtime.wake(session_.id);
  }
  const auto& account = *session_.account;
  const bool is_stalled =
      (unsent_bytes_ > 0 || (!input_.empty() && open_calls_ == 0 && !held_since_)) &&
      runtime.now().mono - active_at_ >= runtime.options().request_timeout;
  if (is_stalled && !is_cut_ && account.is_under_pressure() && !account.is_small()) {
    runtime.log(LogLevel::kWarn, fmt::format("a lane of node {} is closed: it is stalled with {} "
                                             "bytes, and maxmemory-clients is reached",
                                             peer().value(), account.bytes()));
    account.memory().count_eviction();
    cut();
  }
}

LaneStream& HostedLanes::accept() {
  auto lane = std::make_unique<HostedLane>(*this);
  auto& slot = lanes_[lane->session().id];
  slot = std::move(lane);
  return *slot;
}

void HostedLanes::tick() {
  deps_.sessions.memory().settle_hosted_overdraft();
  for (const auto& [id, lane] : lanes_) {
    lane->tick();
  }
  std::erase_if(putting_back_, [this](PartitionId id) {
    const auto* const replica = deps_.partitions.find(id);
    return replica == nullptr || !replica->has_writes();
  });
}

void HostedLanes::close_cut() {
  for (const auto id : std::exchange(cut_, {})) {
    auto& lane = *lanes_.at(id);
    lane.put_back_undelivered();
    deps_.sessions.close(lane.session());
    lanes_.erase(id);
    paused_.erase(id);
  }
}

void HostedLanes::drain() {
  close_cut();
  for (const auto id : std::exchange(paused_, {})) {
    lanes_.at(id)->admit_calls();
  }
}

}  // namespace kvorum::node
