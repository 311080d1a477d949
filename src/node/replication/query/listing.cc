#include "node/replication/query/listing.h"

#include <algorithm>
#include <string>

#include "base/checksum.h"
#include "base/parse.h"
#include "commands/arguments.h"
#include "kv/base/kept_reply.h"
#include "kv/types/descriptor.h"
#include "model/keyspaces/partitions.h"
#include "model/range_command.h"
#include "model/slot_filter.h"
#include "node/replication/leaderless/leaderless_reply.h"

namespace kvorum::node {
namespace {

constexpr std::uint64_t kListingEnd = UINT64_MAX;
constexpr int kListingStages = 3;

std::vector<NodeId> replicas_that_answered(const dynamo::Result& read) {
  auto nodes = read.asked;
  if (read.acks > nodes.size()) {
    nodes.push_back(read.coordinator);
  }
  std::sort(nodes.begin(), nodes.end());
  return nodes;
}

ByteView take_recorded_string(Reader& reader, bool& valid) {
  const auto value = kv::take_recorded_value(reader);
  valid = valid && reader.ok() && value.starts_with('$');
  return valid ? kv::recorded_bulk(value) : ByteView();
}

// With conflict=merge, a stale replica can list a key that now has another type.
bool verifies_types(const Keyspace& keyspace, const Command& scan) {
  return keyspace.conflict == Conflict::kMerge && scan.op == Op::kScan && scan.flags != 0;
}

std::vector<KeyBlocks::Block> type_reads(const Command& exists) {
  std::vector<KeyBlocks::Block> reads;
  for (const ByteView key : exists.args) {
    reads.push_back({Bytes(key)});
    encode(Command{.op = Op::kType, .args = {key}}, reads.back().command);
  }
  return reads;
}

bool has_listed_type(const Command& scan, const dynamo::Result& type_read) {
  Bytes wanted;
  kv::ReplyRecorder(wanted).status(kv::descriptor_of(static_cast<kv::Type>(scan.flags - 1)).name());
  return type_read.reply == wanted;
}

}  // namespace

// A CRC is linear, so running it backwards gives the last two bytes that lead to a given value.
Bytes probe_key(Slot slot) {
  constexpr unsigned kPolynomial = 0x11021;  // of slot_of()
  Bytes key = {'\xff', '\0', '\0'};
  auto tail = static_cast<unsigned>(slot.value() ^ slot_of(key).value());
  for (int bit = 0; bit < 16; ++bit) {
    tail = ((tail & 1) != 0 ? tail ^ kPolynomial : tail) >> 1;
  }
  key[1] = static_cast<char>(tail >> 8);
  key[2] = static_cast<char>(tail);
  return key;
}

Listing::Listing(const ScatterRead::Deps& scans, const LeaderlessOperation::Deps& reads,
                 const Terms& terms)
    : DataRequest(Kind::kOther, Access::kRead, terms), scans_(scans), reads_(reads) {
  timeout = kListingStages * scans.runtime.options().request_timeout;
}

Result<void> Listing::start(Session& session, const Command& command) {
  if (auto sure = reads_.fencing.check_doubt(); !sure) {  // since it was routed
    return sure;
  }
  auto scan = command;
  if (command.op == Op::kRange) {
    range_ = std::make_unique<Range>();
  } else if (command.op != Op::kScan) {
    const auto& keyspace = *scans_.keyspaces.of(session);
    const auto slot = slot_filter_of(command);
    const auto first = slot ? keyspace.partition_of(*slot) : keyspace.first_partition;
    const auto ordinal = static_cast<std::uint32_t>(keyspace.ordinal(first));
    walk_ = std::make_unique<Walk>(command, std::vector{first});
    walk_end_ = slot ? scan_cursor(ordinal + 1) : kListingEnd;
    scan = walk_->next();
    scan.number = static_cast<std::int64_t>(scan_cursor(ordinal));
  }
  encode(scan, scan_);
  conn_ = session.id;
  find_quorum(session);
  return {};
}

bool Listing::may_advance(const Session& session) {
  if (stage_ == Stage::kScan && range_ != nullptr &&
      !scans_.ranges.read(*range_->own, session.id)) {
    return false;
  }
  return is_reading() ? reads_.leaderless.requests().done(read_id_)
                      : stage_ != Stage::kDone && scans_.queries.settled(session.id);
}

bool Listing::ready(Session& session) {
  while (may_advance(session)) {
    if (auto advanced = advance(session); !advanced) {
      scans_.queries.take(session.id);
      failure_ = std::move(advanced.error());
      stage_ = Stage::kDone;
    }
    scans_.runtime.continue_at_once();
    if (stage_ == Stage::kPaused) {
      scans_.runtime.yield(session.id);
      break;
    }
  }
  return stage_ == Stage::kDone && (walk_ == nullptr || failure_ ||
                                    stream_walk(scans_, session, *walk_, terms_.with_receipt));
}

Result<void> Listing::advance(Session& session) {
  if (stage_ == Stage::kScan) {
    return merge_scans(session);
  }
  if (stage_ == Stage::kPaused) {
    if (end_ < quorum_end_) {
      return begin_scan(session);
    }
    find_quorum(session);
    return {};
  }
  auto& requests = reads_.leaderless.requests();
  const auto& reads = requests.request(read_id_);
  Result<void> result;
  if (scans_.keyspaces.of(session) == nullptr) {
    result = std::unexpected(scans_.keyspaces.missing());
  } else if (stage_ == Stage::kFindQuorum) {
    result = take_quorum(session, reads).and_then([&] { return begin_scan(session); });
  } else {
    result = remove_deleted(session, reads).and_then([&] { return end_step(); });
  }
  requests.forget(read_id_);
  return result;
}

void Listing::read(Session& session, const Command& exists) {
  // Only a read with a token reports which replicas have answered.
  const dynamo::Token no_session;
  Counts counts;
  counts.r = terms_.met.r;
  counts.share = share_in(terms_);
  counts.since = terms_.in_session ? &session.leaderless.token : &no_session;
  auto& requests = reads_.leaderless.requests();
  const auto& keyspace = *scans_.keyspaces.of(session);
  const auto now = reads_.clock.now();
  if (stage_ == Stage::kVerify && verifies_types(keyspace, decoded(scan_))) {
    auto reads = type_reads(exists);
    read_id_ = requests.begin(session.id, keyspace, reads, false, counts, now, {});
  } else {
    read_id_ = requests.begin(session.id, keyspace, exists, counts, std::nullopt, now);
  }
}

std::vector<PartitionId> Listing::probed_partitions(const Keyspace& keyspace) const {
  const auto command = decoded(scan_);
  const auto all = partitions_of(keyspace);
  if (range_ != nullptr) {
    const auto slot = slot_filter_of(command);
    return slot ? std::vector{keyspace.partition_of(*slot)}
                : std::vector<PartitionId>(all.begin(), all.end());
  }
  const auto first = scan_ordinal(command);
  std::vector<PartitionId> next;
  for (auto i = first; i < std::min(first + kScannedPartitions, keyspace.partitions); ++i) {
    next.push_back(all[i]);
  }
  return next;
}

void Listing::find_quorum(Session& session) {
  const auto& keyspace = *scans_.keyspaces.of(session);
  std::vector<Bytes> keys;
  for (const auto partition : probed_partitions(keyspace)) {
    const auto slot = first_slot(keyspace, partition);
    keys.push_back(probe_key(Slot(static_cast<std::uint16_t>(slot))));
  }
  Command exists;
  exists.op = Op::kExists;
  exists.args.assign(keys.begin(), keys.end());
  stage_ = Stage::kFindQuorum;
  read(session, exists);
}

// A SCAN continues into the next partitions, which counts while the same replicas answer for them.
Result<void> Listing::take_quorum(const Session& session, const CoreRequests::Progress& probes) {
  const auto& keyspace = *scans_.keyspaces.of(session);
  const auto command = decoded(scan_);
  const std::size_t needed = range_ != nullptr ? probes.results.size() : 1;
  if (const auto failed = failure_of(command, {probes.results.data(), needed})) {
    return std::unexpected(*failed);
  }
  if (range_ != nullptr) {
    auto probe = probes.results.begin();
    for (const auto partition : probed_partitions(keyspace)) {
      refilling_ = refilling_ || probe->refilling;
      range_->quorums[partition] = replicas_that_answered(*probe++);
    }
    return {};
  }
  replicas_ = replicas_that_answered(probes.results.front());
  auto ordinal = scan_ordinal(command);
  for (const auto& probe : probes.results) {
    if (probe.ended != dynamo::Ended::kDone || replicas_that_answered(probe) != replicas_) {
      break;
    }
    refilling_ = refilling_ || probe.refilling;
    ++ordinal;
  }
  quorum_end_ = ordinal < keyspace.partitions ? scan_cursor(ordinal) : kListingEnd;
  return {};
}

Result<void> Listing::begin_scan(Session& session) {
  const auto& keyspace = *scans_.keyspaces.of(session);
  const auto command = decoded(scan_);
  stage_ = Stage::kScan;
  check_.set(scans_.runtime.now().mono + kProbeInterval);
  if (range_ != nullptr) {
    terms_.partition = range_->quorums.begin()->first;
    ask_for_pages(session);
    return {};
  }
  terms_.partition = partitions_of(keyspace)[scan_ordinal(command)];
  end_ = quorum_end_;
  const auto self = scans_.runtime.self();
  for (const auto node : replicas_) {
    if (node != self) {
      scans_.queries.ask(session.id, Query{self, node, 0, keyspace.id, {terms_.partition}, scan_});
    }
  }
  if (!has_node(replicas_, self)) {
    return {};
  }
  return scans_.reader.check_held(keyspace, {terms_.partition}).and_then([&] {
    return add_scan(keyspace, self, scans_.reader.record(keyspace, {terms_.partition}, command));
  });
}

// A frozen replica keeps its connection, so nothing else would end the wait before the timeout.
void Listing::check_replicas() {
  if (stage_ != Stage::kScan || has_retried_ || scans_.queries.settled(conn_)) {
    return;
  }
  const auto is_reachable = [this](NodeId node) { return scans_.health.is_reachable(node); };
  if (std::ranges::all_of(replicas_, is_reachable)) {
    check_.set(scans_.runtime.now().mono + kProbeInterval);
  } else {
    scans_.queries.give_up(conn_);
    scans_.runtime.wake(conn_);
  }
}

Result<void> Listing::merge_scans(Session& session) {
  const auto& keyspace = *scans_.keyspaces.of(session);
  for (const auto& asked : scans_.queries.take(session.id)) {
    const auto& answer = *asked.answer;
    if (answer.refused && !std::exchange(has_retried_, true)) {  // it may have just stopped
      keys_.clear();
      key_bytes_ = 0;
      find_quorum(session);
      return {};
    }
    if (answer.refused) {
      return fail(*answer.refused, "node {}: {}", answer.from.value(), answer.reply);
    }
    if (auto added = add_scan(keyspace, answer.from, answer.reply); !added) {
      return added;
    }
  }
  if (range_ == nullptr) {
    limit_keys();
  } else if (auto held = scans_.reader.check_held(keyspace, range_->own_partitions); !held) {
    return held;
  } else {
    Bytes recorded;
    kv::ReplyRecorder recorder(recorded);
    reply_page(range_->own->page, recorder);
    const auto page_bytes = recorded.size();
    scans_.reader.append_prints(keyspace, recorded);
    add_page(keyspace, std::move(range_->own->page), Reader(ByteView(recorded).substr(page_bytes)));
    limit_page(keyspace);
  }
  Command exists;
  exists.op = Op::kExists;
  for (const auto& [key, holders] : keys_) {
    if (holders.count < quorum_of(keyspace, key.second)) {
      exists.args.emplace_back(key.second);
    }
  }
  if (exists.args.empty()) {
    return end_step();
  }
  stage_ = Stage::kVerify;
  read(session, exists);
  return {};
}

Result<void> Listing::add_scan(const Keyspace& keyspace, NodeId node, ByteView answer) {
  Reader prints(answer);
  const auto recorded = kv::take_recorded_value(prints);
  if (range_ != nullptr) {
    RangeRead read(decoded(scan_), {});
    if (!read.add_reply(recorded)) {
      return fail(ErrorCode::kGeneric, "node {}: a malformed answer", node.value());
    }
    add_page(keyspace, std::move(read.page), prints);
    return {};
  }
  Reader reader(recorded);
  bool valid = kv::take_recorded_array(reader) == 2;
  const auto cursor = parse_number<std::uint64_t>(take_recorded_string(reader, valid));
  for (auto count = kv::take_recorded_array(reader); valid && count > 0; --count) {
    const auto key = take_recorded_string(reader, valid);
    add_key(keyspace, scan_cursor(keyspace, key), key, prints);
  }
  if (!valid || !cursor || !reader.done()) {
    return fail(ErrorCode::kGeneric, "node {}: a malformed answer", node.value());
  }
  end_ = std::min(end_, *cursor == 0 ? kListingEnd : *cursor);
  return {};
}

void Listing::add_key(const Keyspace& keyspace, std::uint64_t cursor, ByteView key,
                      Reader& prints) {
  const auto print = removals_add_up(keyspace) ? prints.fixed<std::uint64_t>() : 1;
  const auto [at, is_new] = keys_.try_emplace({cursor, Bytes(key)}, Holders{1, print});
  if (is_new) {
    key_bytes_ += key.size();
  } else if (print == at->second.print || print == 0 || at->second.print == 0) {
    ++at->second.count;
  }
}

// Ends the step before it exceeds COUNT or kVerifiedKeys. Keys with the same cursor stay together.
void Listing::limit_keys() {
  const auto wanted = static_cast<std::size_t>(decoded(scan_).number2);
  std::size_t count = 0;
  std::size_t disputed = 0;
  for (const auto& [key, holders] : keys_) {
    disputed += holders.count < replicas_.size() ? 1 : 0;
    if ((++count > wanted || disputed > kVerifiedKeys) && key.first > keys_.begin()->first.first) {
      end_ = std::min(end_, key.first);
      break;
    }
  }
  keys_.erase(keys_.lower_bound({end_, Bytes()}), keys_.end());
}

Result<void> Listing::remove_deleted(const Session& session, const CoreRequests::Progress& reads) {
  const auto scan = decoded(scan_);
  if (const auto failed = failure_of(scan, {reads.results.data(), reads.results.size()})) {
    return std::unexpected(*failed);
  }
  const auto& keyspace = *scans_.keyspaces.of(session);
  const bool merges = keyspace.conflict == Conflict::kMerge;
  const auto now = scans_.tokens.time_of(session, terms_);
  auto result = reads.results.begin();
  for (auto key = keys_.begin(); key != keys_.end();) {
    bool exists = key->second.count >= quorum_of(keyspace, key->first.second);
    if (!exists) {
      exists = merges ? result->existed : look(result->row, now).count > 0;
      exists = exists && (!verifies_types(keyspace, scan) || has_listed_type(scan, *result));
      ++result;
    }
    key = exists ? std::next(key) : keys_.erase(key);
  }
  return {};
}

Result<void> Listing::end_step() {
  stage_ = Stage::kDone;
  if (walk_ == nullptr) {
    return {};
  }
  end_ = end_ < walk_end_ ? end_ : kListingEnd;
  reply_step(*walk_);
  keys_.clear();
  key_bytes_ = 0;
  if (scans_.memory.is_too_long(walk_->bytes())) {
    return std::unexpected(MemoryBudget::too_long());
  }
  if (walk_->done()) {
    return {};
  }
  if (is_overdue_) {
    return std::unexpected(too_many_rows());
  }
  scan_.clear();
  encode(walk_->next(), scan_);
  has_retried_ = false;
  ++steps_;
  stage_ = Stage::kPaused;
  return {};
}

void Listing::reply_step(ReplyWriter& reply) const {
  reply.array(2);
  if (range_ == nullptr) {
    reply.bulk(std::to_string(end_ == kListingEnd ? 0 : end_));
  } else {
    range_->cursor ? reply.bulk(*range_->cursor) : reply.nil();
  }
  reply.array(keys_.size());
  for (const auto& [key, holders] : keys_) {
    reply.bulk(key.second);
  }
}

void Listing::reply(Session& session) {
  auto& reply = scans_.sessions.reply(session);
  if (terms_.with_receipt && !is_streaming()) {
    reply.array(2);
  }
  auto& receipt = session.receipt;
  receipt = this->receipt();
  receipt.leaderless = true;
  receipt.coordinator = scans_.runtime.self();
  receipt.path = replicas_ == std::vector{receipt.coordinator} ? Path::kLocal : Path::kCoordinator;
  const bool has_quorums = range_ != nullptr && !range_->quorums.empty();
  receipt.replicas =
      static_cast<std::uint8_t>((has_quorums ? range_->quorums.begin()->second : replicas_).size());
  receipt.refilling = refilling_;
  session.leaderless.context.clear();
  session.leaderless.waited_for.clear();
  if (failure_) {
    receipt.outcome = outcome_of(failure_->code);
    receipt.path = Path::kNone;
    reply.error(*failure_);
  } else {
    walk_ != nullptr ? walk_->reply(reply) : reply_step(reply);
  }
  if (terms_.with_receipt) {
    scans_.tokens.reply_receipt(session, reply);
  }
}

// The core applies its own timeout to a read.
std::optional<Error> Listing::cancel(Session& session) {
  is_overdue_ = true;
  if (is_reading() || is_streaming()) {
    return std::nullopt;
  }
  if (walk_ != nullptr && steps_ > 0) {
    scans_.queries.take(session.id);
    return too_many_rows();
  }
  if (stage_ == Stage::kScan && range_ != nullptr && !range_->own->unread.empty()) {
    scans_.queries.take(session.id);
    return Error{ErrorCode::kTimeout, "this range is still being indexed; repeat the command"};
  }
  has_retried_ = true;
  scans_.queries.give_up(session.id);
  return std::nullopt;
}

// The coordinator forgets a read that completes later.
void Listing::on_disconnect(Session& session) {
  scans_.queries.take(session.id);
  if (is_reading() && reads_.leaderless.requests().done(read_id_)) {
    reads_.leaderless.requests().forget(read_id_);
  }
}

std::optional<Error> Listing::on_keyspace_dropped(Session& session, bool started) {
  if (started && is_reading()) {
    return std::nullopt;
  }
  if (started) {
    scans_.queries.take(session.id);
  }
  return scans_.keyspaces.missing();
}

}  // namespace kvorum::node
