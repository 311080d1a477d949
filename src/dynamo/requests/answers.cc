// What other replicas answer to a read: whether it is enough, and what it is together.
#include <fmt/format.h>

#include <algorithm>
#include <boost/smart_ptr/make_local_shared.hpp>
#include <map>
#include <memory>
#include <utility>

#include "base/mutant.h"
#include "dynamo/records/each_row.h"
#include "dynamo/requests/reads.h"

namespace kvorum::dynamo {

// Where answers differ, what is merged of them is merged into our row, too.
bool Reads::lacks_values(Partition& partition, const Asked& asked, const Message& message) {
  if (partition.table.cold() == 0) {
    return false;
  }
  bool lacks = false;
  for (const Asker& asker : asked.askers) {
    const auto read = reads_.find(asker.id);
    if (asker.light || read == reads_.end()) {  // a light one looks when it grows
      continue;
    }
    const auto& answers = read->second->answers;
    const bool differ = !message.rows.empty() || partition.merges() ||
                        std::any_of(answers.begin(), answers.end(),
                                    [](const Answer& answer) { return answer.row != nullptr; });
    lacks = (differ && partition.fetches.add_if_cold(read->second->request.key)) || lacks;
  }
  return lacks;
}

// A link delivers answers in order, so the reads behind a long one have made progress, and so have
// those that it had no room for. To ask the same node again would only lengthen its queue.
void Reads::restart_timeouts(const Asked& answered, const Message& message) {
  const auto deadline = self_.now.mono + self_.options.request_timeout;
  const auto restart_all = [&](const Asked& asked) {
    for (const Asker& asker : asked.askers) {
      const auto at = asker.light ? reads_.end() : reads_.find(asker.id);
      if (at == reads_.end() || at->second->write != nullptr || at->second->disputes > 0) {
        continue;
      }
      Read& read = *at->second;
      read.deadline = deadline;
      if (std::ranges::count(read.queued_at, asked.to) == 0) {
        read.queued_at.push_back(asked.to);
      }
    }
  };
  if (!message.keys.empty()) {
    restart_all(answered);
  }
  for (auto& [number, asked] : asked_) {  // tidy: allow pure, the order does not matter
    if (asked.to == message.from && number > message.id) {
      asked.deadline = deadline;
      restart_all(asked);
    }
  }
}

void Reads::on_read_done(const Message& message) {
  const auto at = asked_.find(message.id);
  Partition* partition = partitions_.find(message.partition);
  if (at == asked_.end() && size_of(message) >= kLongAnswerBytes) {
    restart_timeouts({}, message);
  }
  if (at == asked_.end() || at->second.to != message.from || partition == nullptr) {
    return;
  }
  if (lacks_values(*partition, at->second, message)) {
    return partition->fetches.park(message);
  }
  const Asked asked = std::move(at->second);
  asked_.erase(at);
  if (self_.timers.is_slow(asked.sent) && size_of(message) >= kLongAnswerBytes) {
    restart_timeouts(asked, message);
  }
  Said said{message, boost::make_local_shared<const Context>(message.cut), {}};
  for (const auto& [key, row] : message.rows) {
    said.rows.emplace(key, row);
  }
  auto asker = asked.askers.begin();
  each_key(asked.keys, partition->table,
           [&](ByteView key) { hear_answer(*partition, *asker++, key, asked.deadline, said); });
}

void Reads::hear_answer(Partition& partition, const Asker& asker, ByteView key, Instant deadline,
                        const Said& said) {
  const NodeId from = said.message.from;
  const auto row = said.rows.find(key);
  const bool differs = row != said.rows.end();
  const bool left_out = !differs && said.message.keys.has(key);
  const TimeRange time = said.message.time.value_or(TimeRange());
  auto id = asker.id;
  if (asker.light) {
    const bool same = !differs && !left_out &&
                      partition.counts(2, partition.config.replicas.size(), said.message.refilling,
                                       said.message.sure_of);
    const auto grown = hear_light(partition, asker, key, deadline, {from, same, differs, time});
    if (!grown) {
      return;
    }
    id = *grown;
  }
  const auto found = reads_.find(id);
  if (found == reads_.end() || found->second->request.partition != partition.config.id) {
    return;
  }
  Read& read = *found->second;
  if (left_out) {
    return ask(partition, from, {id, read.print, false, asker.session}, key);
  }
  if (differs && said.message.lacks_room && partition.mine && !skips_own_copy(partition, read)) {
    return;
  }
  Answer answer{from, said.cut, said.message.refilling, said.message.sure_of, nullptr, time};
  if (differs && partition.merges()) {
    if (!merge_answer(partition, key, row->second, answer)) {
      return;
    }
  } else if (differs) {
    Reader reader(row->second);
    answer.row = std::make_unique<Row>();
    if (!row->second.empty() && (!decode(reader, *answer.row) || !reader.done())) {
      return;
    }
  }
  if (read.writes_back || read.has_answered(from)) {
    return;
  }
  read.lacks_room = read.lacks_room || said.message.lacks_room;
  read.answers.push_back(std::move(answer));
  if (differs && said.message.exposed != 0) {
    read.exposed.push_back({{from, said.message.incarnation}, said.message.exposed});
  }
  if (read.request.since) {
    read.cover.merge(said.message.cover);
    read.copied = std::max(read.copied, said.message.copied);
  }
  if (!judge(partition, id, read)) {
    ask_more(partition, id, read, false);
  }
}

Reads::Tally Reads::tally(const Partition& partition, const Read& read, const Owners::Set& set) {
  Tally counted{needed(read.request, set)};
  for (const Answer& answer : read.answers) {
    if (has_node(set, answer.node)) {
      ++counted.answered;
      counted.good +=
          partition.counts(counted.needed, set.size(), answer.refilling, answer.sure_of) ? 1 : 0;
      counted.sure += is_sure(counted.needed, answer.refilling, answer.sure_of) ? 1 : 0;
    }
  }
  return counted;
}

// Whether the read has enough answers, and went on with them, or ended. When nobody is left to be
// asked, one who may lack what it had counts as well, unless R + W > N is promised and somebody who
// may have it is down.
bool Reads::judge(Partition& partition, std::uint64_t id, Read& read) {
  if (read.request.since) {
    self_.frontiers.extend(partition.config, read.cover);
  }
  std::optional<Error> refusal;
  bool refilling = false;
  const bool enough = partition.owners.every_quorum([&](const Owners::Set& set) {
    const auto [r, answered, good, sure] = tally(partition, read, set);
    refilling = refilling || (sure < r && answered < set.size());
    if (good >= r) {
      return true;
    }
    const auto up = partition.count_up(set);
    if (answered < r || answered < up) {
      return false;
    }
    if (answered < set.size() && !partition.counts(r, set.size(), false, 0)) {
      refusal = {ErrorCode::kNoQuorum,
                 fmt::format("{} of {} replicas are up, r={}, and some may have lost writes in a "
                             "crash that only the other replicas can restore",
                             up, set.size(), r)};
    }
    return true;
  });
  if (!enough) {
    return false;
  }
  if (refusal) {
    finish(read, Ended::kRefused, std::move(*refusal));
    end(reads_.find(id));
    return true;
  }
  if (lacks_seen(partition, read) && !lacks_only_tails(partition, read)) {
    if (read.answers.size() < partition.count_up(partition.owners.readable()) ||
        request_frontiers(partition, id, read, false)) {
      return false;
    }
    refuse_stale(partition, read);
    end(reads_.find(id));
    return true;
  }
  read.refilling = refilling;
  complete(partition, id, read);
  return true;
}

// What one of those who answered has seen and not kept is dead, whoever else still has it: it was
// superseded, or dropped below the stable cut.
void Reads::drop_dead(const Read& read, Row& row) {
  auto& siblings = row.siblings;
  const auto is_dead = [&](const Sibling& sibling) {
    return std::any_of(read.answers.begin(), read.answers.end(), [&](const Answer& answer) {
      const auto& held = read.row_of(answer).siblings;
      return answer.cut->covers(sibling.dot) &&
             std::none_of(held.begin(), held.end(),
                          [&](const Sibling& other) { return other.dot == sibling.dot; });
    });
  };
  siblings.erase(std::remove_if(siblings.begin(), siblings.end(), is_dead), siblings.end());
}

void Reads::complete(Partition& partition, std::uint64_t id, Read& read) {
  const bool same = std::none_of(read.answers.begin(), read.answers.end(),
                                 [](const Answer& answer) { return answer.row != nullptr; });
  if (partition.merges()) {
    if (partition.table.is_cold(read.request.key)) {
      return restart(id);
    }
    if (!agree(partition, id, read) || !complete_merged(partition, id, read)) {
      return;
    }
  } else if (same) {
    if (!agree(partition, id, read)) {
      return;
    }
    if (partition.mine) {
      Nodes answered;
      for (const Answer& answer : read.answers) {
        answered.push_back(answer.node);
      }
      print_to_others(partition, read.request.key, {Table::hash_of(read.request.key), read.print},
                      {answered.data(), answered.size()});
    }
  } else {
    Row whole = read.ours;
    for (const Answer& answer : read.answers) {
      merge(whole, read.row_of(answer));
    }
    drop_dead(read, whole);
    read.merged = whole;
    std::vector<Sibling> losers;
    settle(*read.merged, partition.config.conflict, losers);
    if (!agree(partition, id, read) || !write_back(id, read, partition, whole)) {
      return;  // until enough of them agree, and have it
    }
  }
  finish(read, Ended::kDone);
  end(reads_.find(id));
}

void Reads::finish(Read& read, Ended ended, Error error) {
  if (read.write) {
    auto write = std::move(read.write);
    for (const Answer& answer : read.answers) {
      if (answer.node != self_.id.node && !write->unconfirmed) {
        write->result.asked.push_back(answer.node);
      }
    }
    return writes_.go_on(std::move(write),
                         ended == Ended::kDone ? std::nullopt : std::optional(std::move(error)));
  }
  const bool has_run = ended == Ended::kDone && read.result != nullptr;
  Result& result =
      has_run ? self_.results.emplace_back(std::move(*read.result)) : self_.results.emplace_back();
  result.ticket = read.request.ticket;
  result.asker = read.request.asker;
  if (!has_run) {
    result.ended = ended;
    result.code = error.code;
    result.why = std::move(error.detail);
  }
  result.acks = read.answers.size();
  result.refilling = read.refilling;
  result.exposed = read.exposed;
  result.decided_at = read.decided_at;
  result.coordinator = self_.id.node;
  for (const Answer& answer : read.answers) {
    if (read.request.since && answer.node != self_.id.node) {
      result.asked.push_back(answer.node);
    }
  }
  if (ended == Ended::kDone) {
    Partition& partition = *partitions_.find(read.request.partition);
    if (!partition.merges()) {
      result.row = std::move(read.merged ? *read.merged : read.ours);
    } else if (!read.result) {
      self_.records.read(partition, read.request, result);
    }
    for (const Answer& answer : read.answers) {
      const bool ours = answer.node == self_.id.node;
      partition.add_dropped(ours ? partition.stable.dropped() : *answer.cut, result.row);
    }
  }
}

}  // namespace kvorum::dynamo
