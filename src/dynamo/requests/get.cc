// Reads under way: whom they ask, and what ends them.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "dynamo/merge/queries.h"
#include "dynamo/requests/reads.h"

namespace kvorum::dynamo {

Reads::Reads(Self& self, Partitions& partitions, Writes& writes, Queries& queries)
    : self_(self),
      partitions_(partitions),
      writes_(writes),
      queries_(queries),
      printed_until_(self.now.mono) {}

const Row* Reads::read_here(PartitionId id, ByteView key, bool values, const Context* since) {
  Partition* partition = partitions_.find(id);
  if (partition == nullptr || !partition->reads_alone(since)) {
    return nullptr;
  }
  KeyPrint print;
  const Row* row = partition->table.find(key, print);
  if (values && partition->table.cold() > 0 && row != nullptr && row->cold()) {
    return nullptr;
  }
  print_to_others(*partition, key, print, {&self_.id.node, 1});
  if (row != nullptr && !row->siblings.empty()) {
    return row;
  }
  none_.context.clear();
  partition->add_dropped(partition->stable.dropped(), none_);
  return &none_;
}

void Reads::refuse(const ReadRequest& request, Error error) {
  Result result;
  result.ticket = request.ticket;
  result.asker = request.asker;
  result.ended = Ended::kRefused;
  result.code = error.code;
  result.why = std::move(error.detail);
  result.coordinator = self_.id.node;
  self_.results.push_back(std::move(result));
}

void Reads::Read::begin_anew() {
  std::destroy_at(&ours);  // one that was moved from has no room of its own
  std::construct_at(&ours);
  merged.reset();
  result.reset();
  refilling = false;
  print = 0;
  answers.clear();
  asked.clear();
  queued_at.clear();
  writes_back = false;
  lacks_room = false;
  have.clear();
  cover.clear();
  copied = 0;
  exposed.clear();
  is_disputed = false;
  decided_at = {};
  frontiers_asked.clear();
  frontiers_from.clear();
}

Reads::Read& Reads::add(std::uint64_t id, const ReadRequest& request, Instant deadline) {
  auto& read = reads_[id];
  if (spare_.empty()) {
    read = std::make_unique<Read>();
  } else {
    read = std::move(spare_.back());
    spare_.pop_back();
  }
  read->request = request;
  read->deadline = deadline;
  read->disputes = 0;
  return *read;
}

// What it had room for, the next one has.
void Reads::end(ReadsById::iterator at) {
  auto read = std::move(at->second);
  reads_.erase(at);
  if (spare_.size() < kSpareReads &&
      read->request.key.capacity() + read->request.command.capacity() <= kSpareKeyBytes) {
    read->begin_anew();
    spare_.push_back(std::move(read));
  }
}

std::size_t Reads::needed(const ReadRequest& request, const Owners::Set& set) {
  const auto r = quorum_of(request.r, request.share, set.size());
  return KVORUM_MUTANT(kReadFew) && r > 1 ? r - 1 : r;
}

bool Reads::suffices_alone(const Partition& partition, const ReadRequest& request) const {
  const auto is_enough = [&](const Owners::Set& set) {
    return needed(request, set) == 1 && has_node(set, self_.id.node) &&
           partition.counts(1, set.size(), partition.is_refilling(), partition.refill.sure_of());
  };
  return partition.mine && partition.owners.every_quorum(is_enough) &&
         (!request.since || partition.cover.includes(*request.since));
}

void Reads::read(const ReadRequest& request) {
  Partition* partition = partitions_.find(request.partition);
  if (partition == nullptr) {
    return refuse(request, {ErrorCode::kNoKeyspace, "no such partition"});
  }
  const auto& owners = partition->owners;
  if (request.r < 1 || (request.share == Share::kCount && request.r > owners.largest_quorum())) {
    return refuse(request, {ErrorCode::kLevel, fmt::format("r={} of {} replicas", request.r,
                                                           owners.largest_quorum())});
  }
  const bool possible = owners.every_quorum([&](const Owners::Set& set) {
    const auto r = quorum_of(request.r, request.share, set.size());
    const auto up = partition->count_up(set);
    if (up < r) {
      refuse(request, {ErrorCode::kNoQuorum,
                       fmt::format("{} of {} replicas are up, r={}", up, set.size(), r)});
    }
    return up >= r;
  });
  if (!possible) {
    return;
  }
  if (open() + writes_.open() + queries_.open() >= kRequests) {
    return refuse(request, {ErrorCode::kBusy, {}});
  }
  // Such a read is forwarded only once, and overtakes no write of this node.
  const auto needs_other_disk = [&] {
    return self_.disk_state >= DiskState::kFull && !request.asker && writes_.is_idle() &&
           avoids_disk(*partition, request);
  };
  if (partition->merges() && (!partition->is_readable_here() || needs_other_disk())) {
    return queries_.forward(*partition, request, self_.now.mono + self_.options.request_timeout);
  }
  // Behind what waits for the same key, so that the later one of two reads is not the older one.
  const bool waits =
      partition->table.is_cold(request.key) || partition->fetches.has_read_of(request.key);
  if (!waits && suffices_alone(*partition, request)) {
    Read read;
    read.request = request;
    return answer_alone(*partition, read);
  }
  const auto& replicas = partition->config.replicas;
  if (!waits && partition->coordinates && !owners.is_joint() && !request.since &&
      !partition->merges() && needed(request, replicas) == 2 &&
      partition->counts(2, replicas.size(), partition->is_refilling(),
                        partition->refill.sure_of())) {
    return read_light(*partition, request);
  }
  const std::uint64_t id = self_.timers.set();
  Read& read = add(id, request, self_.now.mono + self_.options.request_timeout);
  if (waits) {
    partition->fetches.add_read(id, read.request.key);
  } else {
    begin(id, read, false);
  }
}

void Reads::answer_alone(Partition& partition, Read& read) {
  KeyPrint print;
  if (const Row* row = partition.table.find(read.request.key, print)) {
    read.ours = *row;  // a conditional expression would copy it twice
  } else {
    read.ours = Row();
  }
  read.print = print.fingerprint;
  print_to_others(partition, read.request.key, print, {&self_.id.node, 1});
  read.answers.push_back({self_.id.node, partition.stable.shared_cut(), partition.is_refilling(),
                          partition.refill.sure_of(), nullptr, self_.clock.range()});
  read.refilling = !is_sure(1, partition.is_refilling(), partition.refill.sure_of());
  finish(read, Ended::kDone);
}

// This node's own answer.
void Reads::look_here(Partition& partition, Read& read) {
  const Bytes& key = read.request.key;
  if (const Row* row = partition.table.find(key)) {
    read.ours = *row;
    read.print = partition.table.print(key);
  }
  if (read.request.since) {
    read.cover = partition.cover.all();
    read.copied = partition.move.copied();
  }
  read.asked.push_back(self_.id.node);
  read.answers.push_back({self_.id.node, partition.stable.shared_cut(), partition.is_refilling(),
                          partition.refill.sure_of(), nullptr, self_.clock.range()});
}

// `all`: asks all other replicas at once, and not as many as are needed.
void Reads::begin(std::uint64_t id, Read& read, bool all) {
  Partition& partition = *partitions_.find(read.request.partition);
  if (partition.merges() && !partition.is_readable_here()) {
    return hand_over(partition, id, read);
  }
  if (partition.table.is_cold(read.request.key)) {
    return partition.fetches.add_read(id, read.request.key);
  }
  if (suffices_alone(partition, read.request)) {
    answer_alone(partition, read);
    end(reads_.find(id));
    return;
  }
  if (partition.is_readable_here()) {
    look_here(partition, read);
    if (judge(partition, id, read)) {
      return;
    }
  }
  ask_more(partition, id, read, all);
  self_.timers.hedge(id);
}

// Each gets a new id: answers, acknowledgements and hedges of the earlier attempt refer to the row
// that it began with, and must not find it. Reads that wait for values begin when those come.
void Reads::begin_anew(PartitionId partition) {
  std::vector<std::uint64_t> ids;
  for (const auto& [id, read] : reads_) {  // tidy: allow pure, sorted below
    if (read->request.partition == partition && !read->asked.empty()) {
      ids.push_back(id);
    }
  }
  std::sort(ids.begin(), ids.end());
  for (const std::uint64_t earlier : ids) {
    restart(earlier);
  }
}

void Reads::restart(std::uint64_t earlier) {
  const auto at = reads_.find(earlier);
  auto read = std::move(at->second);
  reads_.erase(at);
  read->begin_anew();
  const auto id = self_.timers.set(read->deadline);
  const bool asks_all = read->disputes > 0;
  begin(id, *(reads_[id] = std::move(read)), asks_all);
}

// The partition has moved away during the read.
void Reads::hand_over(const Partition& partition, std::uint64_t id, Read& read) {
  if (auto write = std::move(read.write)) {
    // One that has been executed is not forwarded, and nobody has confirmed its expiry.
    const auto failure = write->unconfirmed
                             ? std::optional(Error{ErrorCode::kNoQuorum, "the partition has moved"})
                             : std::nullopt;
    writes_.go_on(std::move(write), failure);
  } else {
    queries_.forward(partition, read.request, read.deadline);
  }
  end(reads_.find(id));
}

void Reads::begin(const std::vector<Light>& lights) {
  for (const Light& light : lights) {
    const auto id = self_.timers.set(light.deadline);
    begin(id, add(id, light.request, light.deadline), false);
  }
}

void Reads::read_for(std::unique_ptr<Write> write, const ReadRequest& request) {
  const auto id = self_.timers.set(write->deadline);
  Read& read = add(id, request, write->deadline);
  read.write = std::move(write);
  begin(id, read, false);
}

void Reads::resume(Partition& partition, const std::vector<std::uint64_t>& ids) {
  partition.fetches.clear_read_keys();
  for (const std::uint64_t id : ids) {
    if (const auto at = reads_.find(id); at != reads_.end()) {
      begin(id, *at->second, false);
    }
  }
  for (const std::uint64_t id : partition.fetches.waiting_reads()) {
    if (const auto at = reads_.find(id); at != reads_.end()) {
      partition.fetches.add_read_key(at->second->request.key);
    }
  }
}

bool Reads::ack(std::uint64_t id, NodeId node) {
  const auto at = reads_.find(id);
  if (at == reads_.end()) {
    return false;
  }
  Read& read = *at->second;
  if (std::find(read.have.begin(), read.have.end(), node) == read.have.end()) {
    read.have.push_back(node);
  }
  const Partition* partition = partitions_.find(read.request.partition);
  if (read.writes_back && partition != nullptr && is_written_back(*partition, read)) {
    finish(read, Ended::kDone);
    end(reads_.find(id));
  }
  return true;
}

bool Reads::ask_again(std::uint64_t id) {
  if (const auto at = reads_.find(id); at != reads_.end()) {
    if (Partition* partition = partitions_.find(at->second->request.partition)) {
      Read& read = *at->second;
      if (read.is_disputed && !read.writes_back) {
        restart(id);
        return false;
      }
      if (read.writes_back && !KVORUM_MUTANT(kReadWaitsForDisk)) {  // a disk may have stalled
        write_to_unasked(id, read, *partition, read.merged ? &*read.merged : nullptr);
      }
      ask_more(*partition, id, read, true);
      if (!read.answers.empty() && lacks_seen(*partition, read)) {
        request_frontiers(*partition, id, read, true);
      }
    }
    return true;
  }
  if (const auto asked = asked_.find(id); asked != asked_.end()) {
    grow_all(asked);
  }
  return false;
}

bool Reads::expire(std::uint64_t id) {
  const auto at = reads_.find(id);
  if (at == reads_.end()) {
    const auto asked = asked_.find(id);
    if (asked == asked_.end()) {
      return false;
    }
    Instant deadline = asked->second.deadline;  // it stays while a read can use its answer
    for (const Asker& asker : asked->second.askers) {
      if (const auto read = asker.light ? reads_.end() : reads_.find(asker.id);
          read != reads_.end()) {
        deadline = std::max(deadline, read->second->deadline);
      }
    }
    return self_.timers.set_again(id, deadline) || asked_.erase(id) != 0;
  }
  Read& late = *at->second;
  if (self_.timers.set_again(id, late.deadline)) {
    return true;
  }
  const Partition* partition = partitions_.find(late.request.partition);
  if (partition != nullptr && late.answers.size() >= late.request.r &&
      lacks_seen(*partition, late)) {
    refuse_stale(*partition, late);
  } else if (late.disputes > 0 && !late.writes_back) {
    finish(late, Ended::kTimeout,
           {ErrorCode::kTimeout, "too few replicas have confirmed whether the key has expired"});
  } else {
    finish(late, Ended::kTimeout,
           {ErrorCode::kTimeout,
            late.asked.empty() && late.answers.empty()
                ? Bytes("reading the value from disk timed out")
                : fmt::format("{} of {} answers", late.answers.size(), late.request.r)});
  }
  end(reads_.find(id));  // a write that waited behind this one may have begun a read
  return true;
}

bool Reads::Read::has_answered(NodeId node) const {
  return std::any_of(answers.begin(), answers.end(),
                     [node](const Answer& answer) { return answer.node == node; });
}

void Reads::end_turn() {
  if (queried_.reply.capacity() > kScratchBytes) {
    Bytes().swap(queried_.reply);
  }
  prints_of_turn_ = 0;
  turn_asks_.reset();
}

// Where among the replicas to begin with asking. From turn to turn with another node, so that load
// and knowledge spread; all reads of a turn with the same, whatever their partitions: to wake a
// node costs more than what a read does there.
std::size_t Reads::first_asked(const std::vector<NodeId>& replicas) {
  const auto& peers = self_.peers.all();
  if (!turn_asks_ && !peers.empty()) {
    const auto drawn = static_cast<std::ptrdiff_t>(self_.prng.below(peers.size()));
    turn_asks_ = std::next(peers.begin(), drawn)->first;
  }
  const auto node = turn_asks_.value_or(self_.id.node);
  const auto at = std::find(replicas.begin(), replicas.end(), node);
  return at != replicas.end() ? static_cast<std::size_t>(at - replicas.begin())
                              : node.value() % replicas.size();
}

Nodes Reads::ranked(const Partition& partition, const Owners::Set& set, std::size_t first) const {
  Nodes nodes;
  for (std::size_t i = 0; i < set.size(); ++i) {
    const NodeId node = set[(first + i) % set.size()];
    if (node != self_.id.node && self_.peers.is_up(node)) {
      nodes.push_back(node);
    }
  }
  self_.ranking.sort(partition.config.id, {nodes.data(), nodes.size()});
  return nodes;
}

// As many replicas as are still needed; if those have been silent, all that have not answered.
void Reads::ask_more(Partition& partition, std::uint64_t id, Read& read, bool all) {
  if (read.writes_back) {
    return;
  }
  const auto lacking = first_lacking(partition, read);
  const auto preferred = lacking.value_or(NodeId());
  const auto& readable = partition.owners.readable();
  if (all) {
    ask_from(partition, id, read, readable, preferred, std::nullopt);
    return;
  }
  std::size_t asked = 0;
  partition.owners.each_quorum([&](const Owners::Set& set) {
    const auto counted = tally(partition, read, set);
    const auto in_set = [&set](NodeId node) { return has_node(set, node); };
    const auto good = static_cast<std::size_t>(std::ranges::count_if(read.asked, in_set)) -
                      (counted.answered - counted.good);
    asked += ask_from(partition, id, read, set, preferred,
                      counted.needed - std::min(good, counted.needed));
  });
  if (lacking && asked == 0) {  // all that were asked lack what its session has seen
    ask_from(partition, id, read, readable, preferred, 1);
  }
}

// So many that were not asked yet; without a count, all that have not answered. Returns how many.
std::size_t Reads::ask_from(Partition& partition, std::uint64_t id, Read& read,
                            const Owners::Set& set, NodeId preferred,
                            std::optional<std::size_t> count) {
  std::span<const NodeId> order = set;
  auto first = first_asked(set);
  Nodes by_rank;
  if (!self_.ranking.is_uniform()) {
    by_rank = ranked(partition, set, std::exchange(first, 0));
    order = {by_rank.data(), by_rank.size()};
  }
  if (preferred && !self_.ranking.is_silent(preferred)) {
    const auto at = std::ranges::find(order, preferred);
    first = at == order.end() ? first : static_cast<std::size_t>(at - order.begin());
  }
  std::size_t done = 0;
  for (std::size_t i = 0; i < order.size() && done < count.value_or(order.size()); ++i) {
    const NodeId node = order[(first + i) % order.size()];
    const bool asked = std::find(read.asked.begin(), read.asked.end(), node) != read.asked.end();
    if (node != self_.id.node && self_.peers.is_up(node) &&
        !(count ? asked
                : read.has_answered(node) || std::ranges::count(read.queued_at, node) > 0)) {
      if (!asked) {
        read.asked.push_back(node);
      }
      ++done;
      ask(partition, node, {id, read.print, false, read.request.since.has_value()},
          read.request.key);
    }
  }
  return done;
}

void Reads::ask(Partition& partition, NodeId node, const Asker& asker, ByteView key) {
  if (auto full = partition.sends.add_ask(node, asker, key)) {
    send_ask(partition, std::move(*full));
  }
}

void Reads::send_ask(const Partition& partition, AskBatch batch) {
  Message message = partition.make(MessageType::kRead, batch.to);
  message.id = self_.timers.set();
  message.time = self_.clock.range();
  message.prints.reserve(batch.askers.size());
  bool light = false;
  for (const Asker& asker : batch.askers) {
    message.prints.push_back({0, asker.print});
    light = light || asker.light;
    message.wants_cover = message.wants_cover || asker.session;
  }
  message.keys = batch.keys;
  partition.kind().add_contexts(partition, message);
  if (light) {
    self_.timers.hedge(message.id);
  }
  asked_.emplace(message.id, Asked{batch.to, partition.config.id,
                                   self_.now.mono + self_.options.request_timeout,
                                   std::move(batch.askers), std::move(batch.keys), self_.now.mono});
  self_.outbox.send(std::move(message));
}

void Reads::send_asks(Partition& partition) {
  partition.sends.take_asks([&](AskBatch& batch) { send_ask(partition, std::move(batch)); });
}

bool Reads::holds_write(Instant deadline) const {
  return std::ranges::any_of(reads_, [deadline](const auto& item) {
    const auto& write = item.second->write;
    return write != nullptr && write->deadline <= deadline;
  });
}

}  // namespace kvorum::dynamo
