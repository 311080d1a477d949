#include "check/isolation/versions.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "check/isolation/anomaly.h"
#include "check/isolation/key_reader.h"

namespace kvorum::check::isolation {

bool KeyReader::report(std::string type, const std::string& sentence,
                       const std::vector<std::uint32_t>& operations) {
  out.violation = direct_violation(history, std::move(type), sentence, operations);
  return false;
}

bool KeyReader::report_internal(std::uint32_t read, std::uint32_t earlier) {
  return report("internal", "internal inconsistency: {0} contradicts {1}, which came before it",
                {read, earlier});
}

bool KeyReader::report_uncommitted(std::uint32_t read, std::uint32_t write) {
  if (read == write || op(read).is_with(op(write))) {
    return report("internal", "internal inconsistency: {0} saw {1}, which came after it",
                  {read, write});
  }
  return report("G1b",
                "intermediate read (G1b): {0} saw {1}, but not that transaction's next write to "
                "the key",
                {read, write});
}

bool KeyReader::report_unwritten(std::uint32_t read, std::string_view text, bool prefix) {
  for (std::uint32_t i = 0; i < history.operations.size(); ++i) {
    const auto& write = op(i);
    const auto& value = history.texts[write.value];
    if (write.key == key && write.is_write() && !write.may_write() && !value.empty() &&
        (prefix ? text.starts_with(value) : text == value)) {
      return report("G1a", "aborted read (G1a): {0} saw {1}, but that transaction failed",
                    {read, i});
    }
  }
  return report(std::string(kGarbageRead),
                "garbage read: {0} returned a value that no transaction wrote", {read});
}

void KeyReader::give_up(std::string_view reason) {
  if (out.unsupported.empty()) {
    out.unsupported = fmt::format("key {}: {}", shown(history.texts[key]), reason);
  }
}

namespace {

void add_visits(std::span<const Access> accesses, KeyReader& reader) {
  reader.versions.emplace_back();
  for (std::size_t begin = 0, end = 0; begin < accesses.size(); begin = end) {
    Access last_write;
    for (; end < accesses.size() && accesses[end].transaction == accesses[begin].transaction;
         ++end) {
      last_write = reader.op(accesses[end].operation).may_write() ? accesses[end] : last_write;
    }
    auto& visit = reader.visits.emplace_back();
    visit.accesses = accesses.subspan(begin, end - begin);
    if (last_write.operation != kNone) {
      visit.version = static_cast<std::uint32_t>(reader.versions.size());
      reader.versions.emplace_back().writer = last_write;
    }
  }
}

// Under snapshot isolation and every stronger level, nothing comes between the version that a
// transaction read and the version that it wrote.
bool link_updates(KeyReader& reader) {
  auto& versions = reader.versions;
  std::vector<const Visit*> updaters(versions.size(), nullptr);
  for (const auto& visit : reader.visits) {
    if (visit.seen == kNone || visit.version == kNone) {
      continue;
    }
    auto& written = versions[visit.version];
    if (const auto* other = std::exchange(updaters[visit.seen], &visit)) {
      reader.out.violation = lost_update(
          reader.history,
          {{DependencyKind::kReadWrite, visit.read, versions[other->version].writer.operation},
           {DependencyKind::kReadWrite, other->read, written.writer.operation}});
      return false;
    }
    // If a list shows another order, the dependencies of the read form a cycle.
    if (versions[visit.seen].next == kNone && written.evidence == kNone) {
      versions[visit.seen].next = visit.version;
      written.evidence = visit.read;
    }
  }
  return true;
}

bool read_key(std::span<const Access> accesses, KeyReader& reader) {
  const auto any = [&](auto test) {
    return std::ranges::any_of(accesses, [&](auto at) { return test(reader.op(at.operation)); });
  };
  const bool list = any([](const Operation& op) { return op.op == HistoryOp::kAppend; });
  if (any([](const Operation& op) {
        return op.op == HistoryOp::kIncr || (op.op == HistoryOp::kCas && op.ended != Ended::kOk);
      })) {
    reader.give_up("an incr, or a cas that did not succeed, does not show which write it saw");
    return true;
  }
  if (list && any([](const auto& op) { return op.is_write() && op.op != HistoryOp::kAppend; })) {
    reader.give_up("it has both appends and other writes");
    return true;
  }
  add_visits(accesses, reader);
  if (!(list ? read_list(reader) : read_register(reader)) ||
      (reader.updates == Updates::kAtomic && !link_updates(reader))) {
    return false;
  }
  for (const auto& visit : reader.visits) {
    if (visit.seen != kNone) {
      reader.versions[visit.seen].readers.push_back({visit.accesses[0].transaction, visit.read});
    }
  }
  for (const auto& version : reader.versions) {
    const bool seen = !version.readers.empty() || version.evidence != kNone;
    if (seen && version.writer.transaction != kNone) {
      reader.out.committed[version.writer.transaction] = true;
    }
  }
  reader.out.keys.push_back(std::move(reader.versions));
  return true;
}

}  // namespace

Versions infer_versions(const History& history, const std::vector<Transaction>& transactions,
                        Updates updates) {
  Versions out;
  std::vector<Access> accesses;
  for (std::uint32_t i = 0; i < transactions.size(); ++i) {
    out.committed.push_back(!transactions[i].optional);
    for (const auto operation : transactions[i].operations) {
      accesses.push_back({i, operation});
    }
  }
  const auto key_of = [&history](Access access) {
    return history.operations[access.operation].key;
  };
  std::ranges::stable_sort(accesses, {}, key_of);
  for (auto begin = accesses.begin(); begin != accesses.end();) {
    KeyReader reader{history, out, key_of(*begin), updates};
    const auto end = std::ranges::upper_bound(begin, accesses.end(), reader.key, {}, key_of);
    if (!read_key({begin, end}, reader)) {
      break;
    }
    begin = end;
  }
  return out;
}

// Each such get becomes a transaction of its own while the versions are inferred.
Versions infer_committed_versions(const History& history, std::vector<Transaction> transactions) {
  const auto count = static_cast<std::uint32_t>(transactions.size());
  std::vector<Access> gets;
  for (std::uint32_t i = 0; i < count; ++i) {
    std::set<Text> written;
    for (const auto operation : std::exchange(transactions[i].operations, {})) {
      const auto& op = history.operations[operation];
      if (op.is_write() || written.contains(op.key)) {
        written.insert(op.key);
        transactions[i].operations.push_back(operation);
      } else {
        gets.push_back({i, operation});
      }
    }
  }
  for (const auto& get : gets) {
    transactions.push_back({.operations = {get.operation}});
  }
  auto out = infer_versions(history, transactions);
  out.committed.resize(count);
  for (auto& key : out.keys) {
    for (auto& version : key) {
      const auto is_get = [count](const Access& reader) { return reader.transaction >= count; };
      for (const auto& reader : version.readers) {
        if (!is_get(reader) || version.writer.transaction == kNone) {
          continue;
        }
        const auto& get = gets[reader.transaction - count];
        if (get.transaction == version.writer.transaction) {
          KeyReader{history, out}.report_uncommitted(get.operation, version.writer.operation);
        }
        out.unrepeatable_reads.emplace_back(version.writer, get);
      }
      std::erase_if(version.readers, is_get);
    }
  }
  return out;
}

}  // namespace kvorum::check::isolation
