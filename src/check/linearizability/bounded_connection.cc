// A bounded read also sees what its connection has seen. Writes are ordered by real time, so a read
// has gone back if every write that it can have returned ended before the seen write began.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "check/judge.h"

namespace kvorum::check {
namespace {

class ConnectionCheck {
 public:
  explicit ConnectionCheck(const History& history) : history_(history) {
    for (const auto& one : history.operations) {
      if (one.op == HistoryOp::kAppend || one.op == HistoryOp::kIncr) {
        computed_.insert(one.key);
      }
    }
    for (std::uint32_t i = 0; i < history.operations.size(); ++i) {
      if (op(i).may_write()) {
        writes_[{op(i).key, op(i).value}].push_back(i);
      }
      order_.push_back(i);
    }
    std::ranges::stable_sort(order_, {}, [this](auto i) { return op(i).start_ns; });
  }

  Verdict run() const {
    std::vector<Connection> connections(history_.clients.size());
    for (const auto i : order_) {
      auto& [node, newest] = connections[op(i).client];
      // The client may have reconnected.
      if (std::exchange(node, op(i).node) != op(i).node || op(i).ended != Ended::kOk) {
        newest.clear();
      }
      if (node == 0 || op(i).ended != Ended::kOk || computed_.contains(op(i).key)) {
        continue;
      }
      const auto before = newest.find(op(i).key);
      if (before != newest.end() && !op(i).is_write() && went_back(i, before->second)) {
        return violation(i, before->second);
      }
      const auto write = op(i).is_write() ? i : only_source(i);
      if (write &&
          (before == newest.end() || op(*write).start_ns > op(before->second.write).start_ns)) {
        newest[op(i).key] = {*write, i};
      }
    }
    return {};
  }

 private:
  struct Seen {
    std::uint32_t write = 0;
    std::uint32_t by = 0;  // the write itself, or a read
  };
  struct Connection {
    std::uint32_t node = 0;
    std::map<Text, Seen> newest;  // by key
  };

  const Operation& op(std::uint32_t i) const { return history_.operations[i]; }

  const std::vector<std::uint32_t>& sources(std::uint32_t read) const {
    const auto found = writes_.find({op(read).key, op(read).value});
    return found == writes_.end() ? none_ : found->second;
  }

  std::optional<std::uint32_t> only_source(std::uint32_t read) const {
    const bool initial = op(read).value == history_.initial_of(op(read).key);
    return !initial && sources(read).size() == 1 ? std::optional(sources(read)[0]) : std::nullopt;
  }

  bool went_back(std::uint32_t read, const Seen& seen) const {
    return op(seen.by).end_ns < op(read).start_ns &&
           std::ranges::all_of(
               sources(read),
               [&](auto source) {
                 return op(source).end_ns < op(seen.write).start_ns ||
                        op(source).start_ns > op(read).end_ns;
               });
  }

  Verdict violation(std::uint32_t read, const Seen& seen) const {
    Verdict verdict;
    verdict.answer = Answer::kViolation;
    std::set<std::uint32_t> core = {read, seen.write, seen.by};
    core.insert(sources(read).begin(), sources(read).end());
    verdict.core.assign(core.begin(), core.end());
    verdict.edges.push_back({seen.by, read, "session"});
    verdict.sentence = fmt::format("{} returned an older value than {} on the same node",
                                   describe(history_, op(read)), describe(history_, op(seen.by)));
    return verdict;
  }

  const History& history_;
  const std::vector<std::uint32_t> none_;
  std::map<std::pair<Text, Text>, std::vector<std::uint32_t>> writes_;  // by key and value
  std::set<Text> computed_;  // keys whose values do not identify writes
  std::vector<std::uint32_t> order_;
};

}  // namespace

Verdict check_connections(const History& history) { return ConnectionCheck(history).run(); }

}  // namespace kvorum::check
