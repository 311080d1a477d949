#include "check/history.h"

#include <fmt/format.h>

#include <iterator>

#include "base/shown_text.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::check {

Texts& Texts::operator=(const Texts& other) {
  if (this != &other) {
    all_.clear();
    index_.clear();
    all_.emplace_back();
    for (std::size_t i = 1; i < other.all_.size(); ++i) {
      add(other.all_[i]);
    }
  }
  return *this;
}

Text Texts::add(std::string_view text) {
  if (const auto found = index_.find(text); found != index_.end()) {
    return found->second;
  }
  const auto number = static_cast<Text>(all_.size());
  all_.emplace_back(text);
  index_.emplace(all_.back(), number);
  return number;
}

Text Texts::find(std::string_view text) const {
  const auto found = index_.find(text);
  return found == index_.end() ? kAbsent : found->second;
}

bool Operation::is_merged_addition() const {
  return quorum.conflict == Conflict::kMerge &&
         (op == HistoryOp::kIncr || op == HistoryOp::kAppend);
}

bool Operation::observes() const {
  switch (op) {
    case HistoryOp::kGet:
      return ended == Ended::kOk;
    case HistoryOp::kCas:
      return ended == Ended::kOk || (ended == Ended::kFailed && !never_ran);
    case HistoryOp::kIncr:
    case HistoryOp::kDequeue:
      return ended == Ended::kOk;
    default:
      return false;
  }
}

void History::add(const HistoryRecord& record) {
  Operation operation;
  operation.op = record.op;
  operation.ended = record.ended;
  operation.final = record.final;
  operation.never_ran = record.ended == Ended::kFailed && !record.err.empty();
  operation.client = client(fmt::to_string(record.client));
  operation.key = texts.add(record.key);
  operation.value = record.value ? texts.add(*record.value) : kAbsent;
  operation.expect = record.expect ? texts.add(*record.expect) : kAbsent;
  operation.by = record.by;
  operation.start_ns = record.start_ns;
  operation.end_ns = record.ended == Ended::kUnknown ? kNever : record.end_ns;
  operation.level = record.level.empty() ? kAbsent : texts.add(record.level);
  operation.node = record.node;
  operation.quorum = record.quorum;
  operation.seq = record.seq ? static_cast<std::int64_t>(*record.seq) : -1;
  operation.exec = record.exec ? static_cast<std::int64_t>(*record.exec) : -1;
  operation.version = record.version ? static_cast<std::int64_t>(*record.version) : -1;
  operations.push_back(operation);
}

std::uint32_t History::client(std::string_view name) {
  const auto [found, fresh] =
      client_index_.try_emplace(std::string(name), static_cast<std::uint32_t>(clients.size()));
  if (fresh) {
    clients.emplace_back(name);
  }
  return found->second;
}

Text History::initial_of(Text key) const {
  const auto found = initial.find(key);
  return found == initial.end() ? kAbsent : found->second;
}

std::string time_text(const History& history, std::int64_t ns) {
  if (ns == kNever) {
    return "?";
  }
  if (!history.has_times) {
    return fmt::format("event {}", ns);
  }
  ns -= history.origin_ns;
  if (ns % 1'000'000 == 0) {
    return fmt::format("{} ms", ns / 1'000'000);
  }
  if (ns > 1'000'000 || ns < -1'000'000) {
    return fmt::format("{:.3f} ms", static_cast<double>(ns) / 1e6);
  }
  return ns > 1'000 || ns < -1'000 ? fmt::format("{:.3f} µs", static_cast<double>(ns) / 1e3)
                                   : fmt::format("{} ns", ns);
}

std::string shown(std::string_view text) { return kvorum::shown(text); }

std::string who_asked(const History& history, const Operation& operation) {
  return operation.final && operation.node != 0
             ? fmt::format("node {} at rest", operation.node)
             : "client " + shown(history.clients[operation.client]);
}

std::string describe_action(const History& history, const Operation& operation) {
  const auto text = [&](Text value) {
    return value == kAbsent ? std::string("absent") : shown(history.texts[value]);
  };
  auto out = fmt::format("{} {}", to_string(operation.op), shown(history.texts[operation.key]));
  switch (operation.op) {
    case HistoryOp::kGet:
    case HistoryOp::kPut:
      out += " = " + text(operation.value);
      break;
    case HistoryOp::kDequeue:
      if (operation.ended == Ended::kOk) {
        out += " = " + (operation.value == kAbsent ? "nothing" : text(operation.value));
      }
      break;
    case HistoryOp::kEnqueue:
    case HistoryOp::kAppend:
      out += " + " + text(operation.value);
      break;
    case HistoryOp::kCas:
      out += fmt::format(" {} to {}", text(operation.expect), text(operation.value));
      break;
    case HistoryOp::kIncr:
      out += fmt::format(" by {}", operation.by);
      out += operation.value == kAbsent ? "" : " = " + text(operation.value);
      break;
    case HistoryOp::kDelete:
      break;
  }
  return out;
}

std::string describe(const History& history, const Operation& operation) {
  auto out = fmt::format(
      "{} {} [{}, {}]", who_asked(history, operation), describe_action(history, operation),
      time_text(history, operation.start_ns), time_text(history, operation.end_ns));
  if (operation.exec >= 0) {
    out += fmt::format(" in transaction {}", operation.exec);
  }
  if (operation.ended == Ended::kUnknown) {
    out += " outcome unknown";
  } else if (operation.ended == Ended::kFailed) {
    out += operation.never_ran ? " never ran" : " failed";
  }
  return out;
}

}  // namespace kvorum::check
