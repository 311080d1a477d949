#include "node/replication/leaderless/core_requests.h"

#include <algorithm>
#include <iterator>
#include <map>

#include "base/check.h"
#include "base/checksum.h"
#include "base/mutant.h"
#include "model/dot.h"
#include "node/replication/leaderless/key_parts.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kScratchBytes = std::size_t{64} << 10;
constexpr std::size_t kFetchAhead = 8;                         // requests whose results are next
constexpr std::int64_t kLongestTtlMs = std::int64_t{1} << 52;  // so that no stamp overflows

void set_counts(const Counts& counts, dynamo::WriteRequest& request) {
  request.w = counts.w;
  request.share = counts.share;
  request.sloppy = counts.sloppy;
  request.after = counts.since != nullptr ? counts.since->stamp : HybridTime();
  if (counts.since != nullptr && counts.catches_up) {
    request.since = counts.since->seen;
  } else {
    request.since.reset();
  }
}

// Fills in all but the ticket and the partition.
void set_request(const Command& command, ByteView key, ByteView value, const Counts& counts,
                 ClockOffset offset, dynamo::WriteRequest& request) {
  request.key = key;
  request.value = value;
  request.tag = command.op == Op::kSet ? tag_of(command) : 0;
  request.deleted = command.op == Op::kDel;
  request.r = 0;
  request.pipeline = 0;
  set_counts(counts, request);
  request.ttl_ms.reset();
  request.deadline.reset();
  if (command.has(kRelativeTtl)) {
    request.ttl_ms = std::min(command.number, kLongestTtlMs);
  } else if (command.has(kAbsoluteTtl)) {
    request.deadline = offset.to_log(WallMs(command.number));
  }
}

// The part of the command that concerns one of its keys, for the interpreter. `value` is for MSET.
void encode_for_key(const Command& command, ByteView key, ByteView value, Bytes& out) {
  out.clear();
  is_divisible(command.op) ? encode(part_for_key(command.op, key, value), out)
                           : encode(command, out);
}

// As set_request(), with conflict=merge. A write can remove only what it has seen, and even an
// addition must see whether the key has expired.
void set_merge_request(const Command& command, ByteView key, ByteView value, const Counts& counts,
                       dynamo::WriteRequest& request) {
  request.key = key;
  encode_for_key(command, key, value, request.value);
  request.tag = 0;
  request.deleted = false;
  request.ttl_ms.reset();
  request.deadline.reset();
  set_counts(counts, request);
  request.r =
      KVORUM_MUTANT(kAddWithoutRead) && command.op == Op::kIncrBy ? 0 : counts.read_before_write();
}

}  // namespace

const dynamo::Result* CoreRequests::query_here(PartitionId partition, const Command& command,
                                               const Counts& counts, Now now) {
  const auto key = only_key_of(command);
  if (!key) {
    return nullptr;
  }
  set_read(*key, counts);
  encode_for_key(command, *key, {}, read_.command);
  read_.ticket = 0;
  read_.partition = partition;
  return core_->query_here(read_, now);
}

void CoreRequests::set_read(ByteView key, const Counts& counts) {
  read_.key = key;
  read_.r = counts.r;
  read_.share = counts.share;
  read_.since.reset();
  read_.after = counts.since != nullptr ? counts.since->stamp : HybridTime();
  read_.command.clear();
  if (counts.since != nullptr) {
    read_.since = counts.since->seen;
  }
}

std::uint64_t CoreRequests::add_request(ConnId conn, bool writes) {
  has_new_ = true;
  const auto id = requests_.add();
  auto& request = requests_.at(id);
  request.conn = conn;
  request.write = writes;
  return id;
}

std::uint64_t CoreRequests::add_ticket(std::uint64_t id, std::size_t position,
                                       PartitionId partition) {
  auto& request = requests_.at(id);
  ++request.open;
  request.remote = request.remote || !core_->coordinates(partition);
  if (request.write && request.results.size() > 1) {
    request.partitions.push_back(partition);
  }
  if (position == 0) {
    return id;
  }
  parts_.emplace(next_part_, Part{id, position});
  return next_part_++;
}

void CoreRequests::start_merge_write(Progress& request, dynamo::WriteRequest&& write, Now now) {
  write.pipeline = write.r > 1 ? request.conn.value() + 1 : 0;
  request.reads_first = request.reads_first || write.r > 1;
  request.remote = request.remote || write.since;
  start_write(std::move(write), now);
}

void CoreRequests::start_write(dynamo::WriteRequest&& request, Now now) {
  stopping_ ? refuse(request.ticket) : core_->write(std::move(request), now);
}

void CoreRequests::start_read(Now now) {
  stopped_ ? refuse(read_.ticket) : core_->read(read_, now);
}

void CoreRequests::refuse(std::uint64_t ticket) {
  auto& refused = refused_.emplace_back();
  refused.ticket = ticket;
  refused.ended = dynamo::Ended::kRefused;
  refused.code = ErrorCode::kNoQuorum;
  refused.why = "this node is shutting down; nothing was done";
}

std::uint64_t CoreRequests::begin(ConnId conn, const Keyspace& keyspace, const Command& command,
                                  const Counts& counts, const std::optional<dynamo::Context>& seen,
                                  Now now, const std::function<Counts(std::size_t)>& counts_of) {
  const auto id = add_request(conn, is_write(command.op));
  auto& request = requests_.at(id);
  const bool merges = keyspace.conflict == Conflict::kMerge;
  const bool pairs = cmd::spec_of(command.op).partitioning.key_stride == 2;
  const bool many = is_divisible(command.op);
  const std::size_t keys = many ? command.args.size() / (pairs ? 2 : 1) : 1;
  request.results.resize(keys > 1 ? keys : 0);
  request.from_end.resize(keys > 1 && !request.write ? keys : 0);
  boost::unordered_flat_map<ByteView, std::size_t> named;
  for (std::size_t i = keys; i-- > 0;) {
    const auto key = many ? command.args[pairs ? 2 * i : i] : key_of(command);
    if (keys > 1) {
      const auto [known, is_new] = named.try_emplace(key, named.size());
      if (!request.write) {
        request.from_end[i] = known->second;
      }
      if (!is_new) {
        continue;  // the last one named wins, whoever coordinates
      }
    }
    const auto partition = keyspace.partition_of(slot_of(key));
    const auto ticket = add_ticket(id, i, partition);
    const auto own = counts_of ? counts_of(i) : counts;
    if (!request.write) {
      set_read(key, own);
      if (merges) {
        encode_for_key(command, key, {}, read_.command);
      }
      read_.ticket = ticket;
      read_.partition = partition;
      start_read(now);
      continue;
    }
    const auto value = command.op == Op::kSet ? command.args[1]
                       : pairs                ? command.args[2 * i + 1]
                                              : ByteView();
    write_.ticket = ticket;
    write_.partition = partition;
    write_.seen = seen;
    if (own.is_effect) {
      core_->hold_effect(partition, key);
    }
    if (merges) {
      set_merge_request(command, key, value, own, write_);
      start_merge_write(request, std::move(write_), now);
    } else {
      set_request(command, key, value, own, clock_offset_, write_);
      start_write(std::move(write_), now);
    }
  }
  return id;
}

std::uint64_t CoreRequests::begin(ConnId conn, const Keyspace& keyspace,
                                  std::span<KeyBlocks::Block> blocks, bool writes,
                                  const Counts& counts, Now now,
                                  const std::function<Counts(std::size_t)>& counts_of) {
  const auto id = add_request(conn, writes);
  auto& request = requests_.at(id);
  request.results.resize(blocks.size() > 1 ? blocks.size() : 0);
  for (auto i = blocks.size(); i-- > 0;) {
    auto& [key, position, command] = blocks[i];
    const auto partition = keyspace.partition_of(slot_of(key));
    const auto ticket = add_ticket(id, i, partition);
    const auto own = counts_of ? counts_of(position) : counts;
    if (!writes) {
      set_read(key, own);
      read_.command = std::move(command);
      read_.ticket = ticket;
      read_.partition = partition;
      start_read(now);
      continue;
    }
    dynamo::WriteRequest one;
    one.ticket = ticket;
    one.partition = partition;
    one.key = std::move(key);
    one.value = std::move(command);
    set_counts(own, one);
    one.r = own.read_before_write();
    start_merge_write(request, std::move(one), now);
  }
  return id;
}

std::uint64_t CoreRequests::begin_set(ConnId conn, PartitionId partition, const Command& command,
                                      const Counts& counts, Now now,
                                      std::optional<WrittenVersion>& version) {
  const bool joins =
      group_.id != 0 && group_.conn == conn && group_.has_effects == counts.is_effect;
  auto id = joins ? group_.id : add_request(conn, true);
  write_.ticket = id;
  write_.partition = partition;
  write_.seen.reset();
  set_request(command, command.args[0], command.args[1], counts, clock_offset_, write_);
  if (counts.is_effect) {
    core_->hold_effect(partition, command.args[0]);
  }
  const auto* const written = stopping_ ? nullptr : core_->write_in_group(write_, now);
  if (written == nullptr) {
    id = joins ? add_request(conn, true) : id;
    write_.ticket = add_ticket(id, 0, partition);
    start_write(std::move(write_), now);
    return id;
  }
  const auto& fresh = written->row.siblings.front();  // it has superseded all others
  version.emplace(written->row.context, written->dot, fresh.stamp, fresh.deadline);
  auto& group = requests_.at(id);
  group.open = 1;
  ++group.members;
  group_ = {id, conn, counts.is_effect};
  return id;
}

bool CoreRequests::done(std::uint64_t id) const {
  const auto* request = requests_.find(id);
  return request != nullptr && request->open == 0;
}

const CoreRequests::Progress& CoreRequests::request(std::uint64_t id) const {
  return requests_.at(id);
}

const CoreRequests::Progress& CoreRequests::request_of_member(std::uint64_t id,
                                                              const WrittenVersion& version) {
  auto& group = requests_.at(id);
  auto& result = group.results.front();
  auto& siblings = result.row.siblings;
  auto& sibling = siblings.empty() ? siblings.emplace_back() : siblings.front();
  result.row.context = version.context;
  result.dot = sibling.dot = version.dot;
  sibling.stamp = version.stamp;
  sibling.deadline = version.deadline;
  return group;
}

void CoreRequests::charge(std::uint64_t id, ClientAccount& account) {
  auto& request = requests_.at(id);
  std::size_t bytes = 0;
  for (const auto& result : request.results) {
    bytes += result.reply.size();
    for (const auto& sibling : result.row.siblings) {
      bytes += sibling.value.size();
    }
  }
  request.charge = {account, MemoryKind::kRequests, bytes};
  if (request.remote && !request.write && request.results.front().ended == dynamo::Ended::kDone) {
    remote_read_bytes_ = std::max(bytes, remote_read_bytes_ - remote_read_bytes_ / 16);
  }
}

void CoreRequests::forget(std::uint64_t id) { requests_.erase(id); }

void CoreRequests::on_replied(std::uint64_t id) {
  if (auto& members = requests_.at(id).members; members > 1) {
    --members;
  } else {
    forget(id);
  }
}

void CoreRequests::take_result(dynamo::Result&& result,
                               std::vector<std::pair<ConnId, std::uint64_t>>& done) {
  Part part{result.ticket, 0};
  if (result.ticket >= kPart) {
    const auto found = parts_.find(result.ticket);
    CHECK(found != parts_.end(), "a result of ticket {}, which nobody has", result.ticket);
    part = found->second;
    parts_.erase(found);
  }
  auto& request = requests_.at(part.request);
  if (request.results.empty()) {
    request.results.push_back(std::move(result));
  } else {
    request.results[part.key] = std::move(result);
  }
  if (--request.open == 0) {
    const auto named_again = std::remove_if(
        request.results.begin(), request.results.end(),
        [](const dynamo::Result& one) { return one.ticket == 0; });  // behind it: nobody was asked
    request.results.erase(named_again, request.results.end());
    done.emplace_back(request.conn, part.request);
  }
}

// Nobody is left to end them: a write may have been done.
void CoreRequests::fail_all(ByteView why) {
  group_ = {};
  refused_.clear();  // their tickets are still open, and must not get two results
  std::map<std::uint64_t, std::vector<std::uint64_t>> tickets;  // by request; sorted below
  for (const auto& [ticket, part] : parts_) {                   // tidy: allow pure
    tickets[part.request].push_back(ticket);
  }
  requests_.each([&tickets](std::uint64_t id, const Progress& request) {
    if (request.open > tickets[id].size()) {
      tickets[id].push_back(id);
    }
    CHECK_EQ(tickets[id].size(), request.open);
  });
  for (auto& [id, parts] : tickets) {
    std::sort(parts.begin(), parts.end());
    for (const auto ticket : parts) {
      dynamo::Result ended;
      ended.ticket = ticket;
      const bool write = requests_.at(id).write;
      ended.ended = write ? dynamo::Ended::kUnknown : dynamo::Ended::kTimeout;
      ended.code = write ? ErrorCode::kUnknown : ErrorCode::kTimeout;
      ended.why = why;
      refused_.push_back(std::move(ended));
    }
  }
}

void CoreRequests::collect(std::vector<dynamo::Result>& results,
                           std::vector<std::pair<ConnId, std::uint64_t>>& done) {
  has_new_ = false;
  group_ = {};
  for (Bytes* scratch : {&write_.key, &write_.value, &read_.key, &read_.command}) {
    if (scratch->capacity() > kScratchBytes) {
      Bytes().swap(*scratch);
    }
  }
  std::move(refused_.begin(), refused_.end(), std::back_inserter(results));
  refused_.clear();
  for (std::size_t i = 0; i < results.size(); ++i) {
    if (i + kFetchAhead < results.size()) {
      requests_.fetch(results[i + kFetchAhead].ticket);
    }
    take_result(std::move(results[i]), done);
  }
}

}  // namespace kvorum::node
