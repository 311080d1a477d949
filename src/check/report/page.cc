#include "check/report/page.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <numeric>

#include "check/report/parts.h"
#include "check/unplaced.h"
#include "text/json_writer.h"

namespace kvorum::check {
namespace {

// Numbers texts as they are first met.
class Names {
 public:
  std::size_t number(std::uint32_t text) {
    const auto [at, fresh] = numbers_.try_emplace(text, order_.size());
    if (fresh) {
      order_.push_back(text);
    }
    return at->second;
  }
  const std::vector<std::uint32_t>& order() const { return order_; }

 private:
  std::unordered_map<std::uint32_t, std::size_t> numbers_;
  std::vector<std::uint32_t> order_;
};

// For each operation in the order of their starts, whether the page has it: the core, and an
// unbroken stretch around each of its operations. Without a core, the first ones.
std::vector<bool> chosen(const std::vector<std::uint32_t>& by_start,
                         const std::vector<std::uint32_t>& core, std::size_t most) {
  std::vector<bool> in_core(by_start.size());
  for (const auto i : core) {
    in_core[i] = true;
  }
  std::vector<bool> kept(by_start.size());
  std::vector<std::size_t> queue;
  const auto keep = [&](std::size_t at) {
    if (at < kept.size() && !kept[at] && queue.size() < std::max(most, core.size())) {
      kept[at] = true;
      queue.push_back(at);
    }
  };
  for (std::size_t at = 0; at < by_start.size(); ++at) {
    if (in_core[by_start[at]] || (core.empty() && at == 0)) {
      keep(at);
    }
  }
  for (std::size_t next = 0; next < queue.size();) {
    const auto at = queue[next++];
    keep(at == 0 ? at : at - 1);
    keep(at + 1);
  }
  return kept;
}

// JSON inside a script element: nothing in it may end the element.
std::string harmless(std::string_view json) {
  std::string out;
  out.reserve(json.size());
  for (const char c : json) {
    if (c == '<') {
      out += "\\u003c";
    } else {
      out += c;
    }
  }
  return out;
}

template <class Text_of>
void append_list(const Names& names, Text_of text_of, std::string& out) {
  for (const auto number : names.order()) {
    out += number == names.order().front() ? "" : ",";
    append_json_string(text_of(number), out);
  }
}

// The fields in the order in which page.js takes them.
void append_operation(const History& history, const Operation& op, std::int64_t base,
                      Names& clients, Names& keys, std::string& out) {
  const auto at = std::back_inserter(out);
  const auto append_text = [&](Text value) {
    out += ',';
    if (value == kAbsent) {
      out += "null";
    } else {
      append_json_string(shown(history.texts[value]), out);
    }
  };
  fmt::format_to(at, "[{},{},{},{},{},{}", clients.number(op.client), keys.number(op.key),
                 static_cast<int>(op.op), static_cast<int>(op.ended), op.start_ns - base,
                 op.end_ns == kNever ? "null" : fmt::to_string(op.end_ns - base));
  append_text(op.value);
  append_text(op.expect);
  fmt::format_to(at, ",{},{}", op.line, op.by);
  append_text(op.level);
  fmt::format_to(at, ",{},{},{}]", op.node, op.final ? 1 : 0, op.never_ran ? 1 : 0);
}

}  // namespace

std::string page_sentence(const Verdict& verdict) {
  if (verdict.answer == Answer::kViolation) {
    return verdict.sentence;
  }
  const std::string lead = verdict.answer == Answer::kOk ? "The history is allowed by this model"
                                                         : verdict.reason;
  return verdict.detail.empty() ? lead : fmt::format("{}: {}", lead, verdict.detail);
}

PageData::PageData(const History& history, const Verdict& verdict, std::size_t most)
    : history_(history), verdict_(verdict), core_(in_time_order(history, verdict.core)) {
  std::vector<std::uint32_t> all(history.operations.size());
  std::iota(all.begin(), all.end(), 0U);
  std::ranges::stable_sort(all, {},
                           [&](std::uint32_t i) { return history.operations[i].start_ns; });
  const auto kept = chosen(all, core_, most);
  for (std::size_t at = 0; at < all.size(); ++at) {
    const auto& operation = history.operations[all[at]];
    if (kept[at]) {
      operations_.push_back(all[at]);
      continue;
    }
    if (at == 0 || kept[at - 1]) {
      omitted_.push_back({operation.start_ns, operation.start_ns, 0});
    }
    omitted_.back().to_ns = operation.start_ns;
    ++omitted_.back().operations;
  }
  std::ranges::sort(operations_);
  auto first = kNever;
  for (std::size_t i = 0; i < operations_.size(); ++i) {
    place_[operations_[i]] = i;
    first = std::min(first, history.operations[operations_[i]].start_ns);
  }
  base_ = operations_.empty() ? history.origin_ns : first;
}

std::optional<std::size_t> PageData::place(std::uint32_t operation) const {
  const auto found = place_.find(operation);
  return found == place_.end() ? std::nullopt : std::optional(found->second);
}

void PageData::append(std::string& out) const {
  append_member("model", to_string(verdict_.model), out);
  append_member("answer", to_string(verdict_.answer), out);
  append_member("sentence", page_sentence(verdict_), out);
  if (const auto unplaced = first_unplaced(history_, verdict_)) {
    out += fmt::format(R"("unplaced":{},)", place_.at(*unplaced));
  }
  append_member("state", verdict_.state, out);
  const auto at = std::back_inserter(out);
  fmt::format_to(at, R"("fits":{},"total":{},"base":{},)", verdict_.prefix.size(),
                 history_.operations.size(), base_ - history_.origin_ns);
  out += history_.has_times ? "" : R"("untimed":true,)";
  if (!omitted_.empty()) {
    JsonWriter json(out += R"("omitted":)");
    json.begin_array();
    for (const auto& [from_ns, to_ns, operations] : omitted_) {
      json.array(from_ns - base_, to_ns - base_, operations);
    }
    json.end_array();
    out += ',';
  }
  Names clients;
  Names keys;
  out += "\"ops\":[";
  for (std::size_t i = 0; i < operations_.size(); ++i) {
    out += i == 0 ? "" : ",";
    append_operation(history_, history_.operations[operations_[i]], base_, clients, keys, out);
  }
  out += "],\"core\":[";
  for (std::size_t i = 0; i < core_.size(); ++i) {
    fmt::format_to(at, "{}{}", i == 0 ? "" : ",", place_.at(core_[i]));
  }
  out += "],\"edges\":[";
  bool first = true;
  for (const auto& [from, to, why] : merged_edges(verdict_)) {
    if (place_.contains(from) && place_.contains(to)) {
      fmt::format_to(at, "{}[{},{},", first ? "" : ",", place_.at(from), place_.at(to));
      append_json_string(why, out);
      out += ']';
      first = false;
    }
  }
  out += "],\"clients\":[";
  append_list(
      clients, [this](auto client) { return history_.clients[client]; }, out);
  out += "],\"keys\":[";
  append_list(
      keys, [this](auto key) { return shown(history_.texts[key]); }, out);
  out += ']';
}

void append_member(std::string_view name, std::string_view text, std::string& out) {
  fmt::format_to(std::back_inserter(out), "\"{}\":", name);
  append_json_string(text, out);
  out += ',';
}

std::string filled(std::string_view page, std::string_view json) {
  constexpr std::string_view kMark = "@DATA@";
  std::string out(page);
  return out.replace(out.find(kMark), kMark.size(), harmless(json));
}

}  // namespace kvorum::check
