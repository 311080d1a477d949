#include "sim/loads/backup/ledger.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace kvorum::sim {
namespace {

constexpr int kLedgerWriters = 3;
constexpr int kHurriedWrites = 30;
constexpr Duration kLedgerPause = 100ms;

}  // namespace

void Ledger::start() {
  for (int i = 0; i < kLedgerWriters; ++i) {
    clients_.next(clients_.emplace_back());
  }
}

void Ledger::hurry() { hurried_ = kHurriedWrites; }

void Ledger::write(Client& client) {
  const bool is_note = hurried_ == 0 && random_.chance(1, 5);
  auto& records = is_note ? notes_ : entries_;
  const auto index = records.size();
  auto& begun = records.emplace_back();
  begun.op = HistoryOp::kPut;
  begun.ended = Ended::kUnknown;
  begun.key = fmt::format("{}{}", is_note ? "note" : "entry", index);
  begun.start_ns = cluster_.now().time_since_epoch().count();
  Target target{caller_.any_node(random_), random_.chance(1, 2) ? "main" : kExtraKeyspace};
  Caller::Args args{"SET", begun.key, "1"};
  if (is_note) {
    target.keyspace = kNotesKeyspace;
    args.insert(args.begin(), {"KV.AT", "all"});
  } else if (target.keyspace == "main") {
    in_main_[begun.key] = partition_in_main(options_, begun.key);
  }
  caller_.record(target, args, [&, this, index](HistoryRecord record, const wire::Reply& reply) {
    record.op = HistoryOp::kPut;
    record.key = records[index].key;
    records[index] = std::move(record);
    if (reply.is_error() && !is_unavailable(reply)) {
      cluster_.fail(Failure::kSafety, "replies", "SET was answered -" + reply.text);
    }
    const bool hurries = hurried_ > 0 && !reply.is_error();
    hurried_ -= hurries ? 1 : 0;
    clients_.wait(client, hurries ? Duration(1) : draw_exponential(random_, kLedgerPause));
  });
}

std::vector<std::string> Ledger::entry_keys() const {
  std::vector<std::string> keys;
  keys.reserve(entries_.size());
  for (const auto& entry : entries_) {
    keys.push_back(entry.key);
  }
  return keys;
}

// On the Cluster port, KEYS covers only the node's own partitions.
std::set<std::string> Ledger::read_placed(Caller& caller, NodeId node) const {
  std::map<PartitionId, Caller::Args> commands;
  for (const auto& [key, id] : in_main_) {
    commands.try_emplace(id, Caller::Args{"MGET"}).first->second.push_back(key);
  }
  std::set<std::string> found;
  for (const auto& [id, args] : commands) {
    const auto values = caller.insist({node}, args).elements;
    for (std::size_t i = 0; i < values.size(); ++i) {
      if (!values[i].is_nil()) {
        found.insert(args.at(i + 1));
      }
    }
  }
  return found;
}

Ledger::Contents Ledger::read(Caller& caller, NodeId node) const {
  Contents contents;
  if (redirects_clients(caller.cluster().options())) {
    contents.entries = read_placed(caller, node);
  }
  for (const char* keyspace : {"main", kExtraKeyspace}) {
    for (const auto& key : caller.insist({node, keyspace}, {"KEYS", "entry*"}).elements) {
      contents.entries.insert(key.text);
    }
  }
  for (const auto& key : caller.insist({node, kNotesKeyspace}, {"KEYS", "note*"}).elements) {
    contents.notes.insert(key.text);
  }
  return contents;
}

void Ledger::check_entries(const std::set<std::string>& found, Instant start, Instant end,
                           const Loss& loss, const std::string& copy) const {
  const auto locate = [&](const HistoryRecord& entry) {
    const auto* const keyspace = in_main_.contains(entry.key) ? "main" : kExtraKeyspace;
    return loss.partition_of(cluster_.table(), keyspace, entry.key);
  };
  const auto entries = end < loss.at ? entries_ : loss.weaken(entries_, locate);
  const HistoryRecord* latest = nullptr;
  for (const auto& entry : entries) {
    latest = found.contains(entry.key) ? &entry : latest;
  }
  const auto report = [&](const char* invariant, const std::string& why) {
    cluster_.fail(Failure::kSafety, invariant, copy + ' ' + why);
  };
  for (const auto& entry : entries) {
    if (found.contains(entry.key) && entry.ended == Ended::kFailed) {
      report("a refused write has no effect",
             fmt::format("has {}, which was answered -{}", entry.key, entry.err));
    }
    if (found.contains(entry.key) || entry.ended != Ended::kOk) {
      continue;
    }
    if (Instant(Duration(entry.end_ns)) < start) {
      report("acknowledged entries stay",
             fmt::format("lacks {}, which node {} acknowledged at {} ms", entry.key, entry.node,
                         entry.end_ns / 1'000'000));
    } else if (latest != nullptr && entry.end_ns < latest->start_ns) {
      report("a backup is a consistent cut",
             fmt::format("has {} but lacks {}, which was acknowledged before that was sent",
                         latest->key, entry.key));
    }
  }
}

std::set<std::string> Ledger::notes_before(Instant time) const {
  std::set<std::string> keys;
  for (const auto& note : notes_) {
    if (note.ended == Ended::kOk && Instant(Duration(note.end_ns)) < time) {
      keys.insert(note.key);
    }
  }
  return keys;
}

}  // namespace kvorum::sim
