#include "check/input/jepsen.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <span>
#include <tuple>
#include <utility>

#include "base/parse.h"

namespace kvorum::check {
namespace {

constexpr std::string_view kOnlyKey = "register";  // where a history names none

constexpr std::array<std::pair<std::string_view, HistoryOp>, 12> kOps = {{
    {"read", HistoryOp::kGet},
    {"r", HistoryOp::kGet},
    {"get", HistoryOp::kGet},
    {"write", HistoryOp::kPut},
    {"w", HistoryOp::kPut},
    {"put", HistoryOp::kPut},
    {"set", HistoryOp::kPut},
    {"cas", HistoryOp::kCas},
    {"compare-and-set", HistoryOp::kCas},
    {"append", HistoryOp::kAppend},
    {"delete", HistoryOp::kDelete},
    {"del", HistoryOp::kDelete},
}};

std::optional<HistoryOp> op_of(const Form& f) {
  for (const auto& [word, op] : kOps) {
    if (f.is_word(word)) {
      return op;
    }
  }
  return std::nullopt;
}

// "; try --model bank" for the operations that only one of the other workloads has.
std::string_view workload_hint(const Form& f) {
  if (f.is_word("acquire") || f.is_word("release")) {
    return "; try --model mutex";
  }
  if (f.is_word("add")) {
    return "; try --model counter, set or set-full";
  }
  return f.is_word("transfer") ? "; try --model bank" : "";
}

// [:r key], a read that has no result yet.
bool is_short_read(const Form& form) {
  return form.is_pair() && op_of(form.items[0]) == HistoryOp::kGet;
}

bool is_step(const Form& form) {
  return is_short_read(form) ||
         (form.is_list() && form.items.size() == 3 && op_of(form.items[0]).has_value());
}

// Some workloads name a transaction after what it does, as in {:f :read, :value [[:r 1 nil]]}.
bool is_transaction(const Form* f, const Form* value) {
  if (f != nullptr && f->is_word("txn")) {
    return true;
  }
  return value != nullptr && value->is_list() &&
         (f == nullptr || (!value->items.empty() && std::ranges::all_of(value->items, is_step)));
}

}  // namespace

std::string edn_of(const Form& form) {
  std::string out;
  append_edn(form, out);
  return out;
}

std::string bare(const Form& form) {
  const bool as_it_is = form.kind == Form::Kind::kString || form.kind == Form::Kind::kNumber;
  return as_it_is ? form.text : edn_of(form);
}

const Form& JepsenEvents::Event::value_or_nil() const {
  static const Form nil;
  return value != nullptr ? *value : nil;
}

Result<void> JepsenEvents::add_map(const Form& event) {
  if (event.kind != Form::Kind::kMap) {
    return source_.error(event.line, "an event must be a map, not {}", edn_of(event));
  }
  const auto* final = event.find("final?");
  return add({.line = event.line,
              .process = event.find("process"),
              .type = event.find("type"),
              .f = event.find("f"),
              .key = event.find("key"),
              .value = event.find("value"),
              .time = event.find("time"),
              .final = final != nullptr ? final : event.find("final"),
              .is_map = true});
}

Result<void> JepsenEvents::add_list(const Form& event) {
  if (event.items.size() < 3) {
    return source_.error(event.line, "an event is [process type f value], not {}", edn_of(event));
  }
  return add({.line = event.line,
              .process = &event.items[0],
              .type = &event.items[1],
              .f = &event.items[2],
              .value = event.items.size() > 3 ? &event.items[3] : nullptr});
}

// If no event has a process, all belong to one.
Result<std::uint32_t> JepsenEvents::client_of(const Event& event) {
  const bool named = event.process != nullptr;
  if (std::exchange(has_processes_, named).value_or(named) != named) {
    return source_.error(event.line, "the field 'process' is missing{}",
                         named ? " in the earlier events" : "");
  }
  if (named && event.process->text.empty()) {
    return source_.error(event.line, "a process is a number or a name, not {}",
                         edn_of(*event.process));
  }
  if (!named && !open_.empty() && event.type != nullptr && event.type->is_word("invoke")) {
    return source_.error(event.line, "operations overlap, so they need the field 'process'");
  }
  return history_.client(prefix_ + (named ? event.process->text : "0"));
}

Result<void> JepsenEvents::add(const Event& event) {
  if (event.process != nullptr && (event.process->is_nil() || event.process->is_word("nemesis"))) {
    ++history_.passed_over;
    return {};
  }
  const auto client = client_of(event);
  if (!client) {
    return std::unexpected(client.error());
  }
  if (event.type == nullptr) {
    return source_.error(event.line, "the field 'type' is missing");
  }
  std::int64_t time = -1;
  if (event.time != nullptr && !event.time->is_nil()) {
    const auto parsed = parse_number<std::int64_t>(event.time->text);
    if (!parsed || *parsed > kMaxTime) {
      return source_.error(event.line, "the time must be a whole number of nanoseconds, not {}",
                           edn_of(*event.time));
    }
    time = *parsed;
  }
  timed_ = timed_ && time >= 0;
  ++events_;
  if (!event.type->is_word("invoke")) {
    return complete(event, *client, time);
  }
  if (uninvoked_) {
    return std::unexpected(*uninvoked_);
  }
  invoked_ = true;
  return invoke(event, *client, {time, events_});
}

Result<void> JepsenEvents::invoke_implicitly(const Event& event, std::uint32_t client,
                                             std::int64_t time) {
  if (!uninvoked_) {
    first_time_ = time;
    uninvoked_ = source_
                     .error(event.line, "process {} completes an operation that it never invoked",
                            event.process != nullptr ? event.process->text : "0")
                     .error();
  }
  if (invoked_ || !event.is_map) {
    return std::unexpected(*uninvoked_);
  }
  auto& last = completed_.try_emplace(client, Moment{first_time_, 0}).first->second;
  const auto start = std::exchange(last, {time, events_});
  return invoke(event, client, {std::min(start.time, time), start.event});
}

Result<void> JepsenEvents::invoke(const Event& event, std::uint32_t client, Moment start) {
  Open open;
  Operation operation;
  operation.line = event.line;
  operation.client = client;
  operation.ended = Ended::kUnknown;
  operation.start_ns = start.time;
  operation.end_ns = kNever;
  operation.final = event.final != nullptr && event.final->text == "true";
  open.operation = history_.operations.size();
  if (is_transaction(event.f, event.value)) {
    open.shape = Shape::kTransaction;
    if (auto read = read_transaction(event, operation); !read) {
      return read;
    }
  } else if (event.f == nullptr) {
    return source_.error(event.line, "the field 'f' is missing");
  } else if (workload_ != WorkloadKind::kGeneral && workload_ != WorkloadKind::kLongFork) {
    if (auto read = read_workload_call(event, open, operation); !read) {
      return read;
    }
  } else if (auto read = read_call(event, open, operation); !read) {
    return read;
  } else {
    history_.operations.push_back(operation);
  }
  open.count = history_.operations.size() - open.operation;
  times_.insert(times_.end(), open.count, {.start_at = start.event});
  if (const auto [at, fresh] = open_.insert_or_assign(client, std::move(open)); !fresh) {
    ++abandoned_;  // it lost a completion: nothing is known of how that operation ended
  }
  return {};
}

Result<void> JepsenEvents::complete(const Event& event, std::uint32_t client, std::int64_t time) {
  const bool ok = event.type->is_word("ok");
  if (!ok && !event.type->is_word("fail") && !event.type->is_word("info")) {
    return source_.error(event.line, "unknown type {}", edn_of(*event.type));
  }
  if (!open_.contains(client)) {
    if (auto invoked = invoke_implicitly(event, client, time); !invoked) {
      return invoked;
    }
  }
  const auto found = open_.find(client);
  const auto open = std::move(found->second);
  open_.erase(found);
  if (event.type->is_word("info")) {
    return {};
  }
  for (auto i = open.operation; i < open.operation + open.count; ++i) {
    auto& operation = history_.operations[i];
    operation.ended = ok ? Ended::kOk : Ended::kFailed;
    operation.never_ran = !ok;
    operation.end_ns = time;
    times_[i - begin_].end_at = events_;
    times_[i - begin_].end_line = event.line;
  }
  if (!ok) {
    return {};
  }
  if (open.shape == Shape::kTransaction) {
    return read_transaction_results(event, open);
  }
  auto& operation = history_.operations[open.operation];
  if (operation.is_write()) {
    return {};
  }
  return open.shape == Shape::kWorkload ? read_workload_result(event, open.operation)
                                        : read_result(event, open, operation);
}

Result<void> JepsenEvents::read_call(const Event& event, Open& open, Operation& out) {
  const Form* value = &event.value_or_nil();
  const auto op = op_of(*event.f);
  if (!op) {
    return source_.error(event.line, "unknown operation {}{}", edn_of(*event.f),
                         workload_hint(*event.f));
  }
  out.op = *op;
  const bool keyed = event.key != nullptr && !event.key->is_nil();
  if (keyed) {
    keys_apart_ = true;
    out.key = history_.texts.add(bare(*event.key));
  } else if (value->is_pair() && (*op != HistoryOp::kCas || value->items[1].is_pair())) {
    open.shape = Shape::kTuple;
    out.key = history_.texts.add(bare(value->items[0]));
    value = &value->items[1];
  } else {
    out.key = history_.texts.add(kOnlyKey);
  }
  if (*op == HistoryOp::kCas) {
    if (!value->is_pair()) {
      return source_.error(event.line, "a cas has the value [old new], not {}", edn_of(*value));
    }
    if (auto read = read_text(value->items[0], out.expect); !read) {
      return read;
    }
    value = &value->items[1];
  }
  if (*op != HistoryOp::kGet && *op != HistoryOp::kDelete) {
    if (auto read = read_text(*value, out.value); !read) {
      return read;
    }
  }
  if (*op == HistoryOp::kPut && out.value == kAbsent) {
    out.op = HistoryOp::kDelete;  // to write nil is to delete
  }
  if (*op == HistoryOp::kAppend && out.value == kAbsent) {
    return source_.error(event.line, "an append has no value");
  }
  return {};
}

Result<void> JepsenEvents::read_transaction(const Event& event, Operation part) {
  const auto* value = event.value;
  if (value == nullptr || !value->is_list()) {
    return source_.error(event.line, "a transaction is a list of [f key value], not {}",
                         value == nullptr ? "none" : shown(edn_of(*value)));
  }
  if (value->items.size() > 1) {
    part.exec = transactions_++;
  }
  for (const auto& step : value->items) {
    if (auto read = read_step(step, history_.operations.emplace_back(part)); !read) {
      return read;
    }
    auto& added = history_.operations.back();
    added.value = added.is_write() ? added.value : kAbsent;
  }
  return {};
}

Result<void> JepsenEvents::read_transaction_results(const Event& event, const Open& open) {
  const std::span invoked(history_.operations.data() + open.operation, open.count);
  if (std::ranges::all_of(invoked, &Operation::is_write) && open.count <= 1) {
    return {};
  }
  const auto differs = [&] {
    return source_.error(event.line, "the completion does not match the invocation");
  };
  if (event.value == nullptr || event.value->items.size() != open.count) {
    return differs();
  }
  for (std::size_t i = 0; i < open.count; ++i) {
    if (is_short_read(event.value->items[i])) {
      return source_.error(event.line, "the completed read {} has no result",
                           shown(edn_of(event.value->items[i])));
    }
    Operation completed;
    if (auto read = read_step(event.value->items[i], completed); !read) {
      return read;
    }
    if (completed.op != invoked[i].op || completed.key != invoked[i].key ||
        (completed.is_write() && completed.value != invoked[i].value)) {
      return differs();
    }
    invoked[i].value = completed.value;
    read_nil_ = read_nil_ || (!completed.is_write() && event.value->items[i].items[2].is_nil());
  }
  return {};
}

Result<void> JepsenEvents::read_step(const Form& step, Operation& out) {
  if (is_short_read(step)) {
    out.op = HistoryOp::kGet;
    out.key = history_.texts.add(bare(step.items[1]));
    return {};
  }
  if (!step.is_list() || step.items.size() != 3) {
    return source_.error(step.line, "an operation of a transaction is [f key value], not {}",
                         edn_of(step));
  }
  const auto op = op_of(step.items[0]);
  if (!op || *op == HistoryOp::kCas || *op == HistoryOp::kDelete) {
    return source_.error(step.line, "unknown operation {}", edn_of(step.items[0]));
  }
  out.op = *op;
  out.key = history_.texts.add(bare(step.items[1]));
  if (*op == HistoryOp::kAppend) {
    return element_text(step.items[2]).transform([&](const auto& text) {
      out.value = history_.texts.add(text);
    });
  }
  auto read = read_step_value(step.items[2], out.value);
  if (*op == HistoryOp::kPut && out.value == kAbsent) {
    out.op = HistoryOp::kDelete;
  }
  return read;
}

Result<void> JepsenEvents::read_step_value(const Form& form, Text& out) {
  if (!form.is_list()) {
    return read_text(form, out);
  }
  return list_text(form).transform(
      [&](const auto& text) { out = text.empty() ? kAbsent : history_.texts.add(text); });
}

Result<void> JepsenEvents::read_result(const Event& event, const Open& open, Operation& out) {
  const Form* value = &event.value_or_nil();
  if (open.shape == Shape::kTuple) {
    if (!value->is_pair()) {
      return source_.error(event.line, "a read of one of several keys has the value [key value]");
    }
    value = &value->items[1];
  }
  auto read = read_text(*value, out.value);
  read_nil_ = read_nil_ || out.value == kAbsent;
  return read;
}

Result<void> JepsenEvents::read_text(const Form& form, Text& out) {
  if (form.kind == Form::Kind::kMap) {
    return source_.error(form.line, "a map is not a valid register value: {}", shown(edn_of(form)));
  }
  out = form.is_nil() ? kAbsent : history_.texts.add(bare(form));
  return {};
}

Result<std::string> JepsenEvents::list_text(const Form& list) {
  std::string out;
  for (const auto& item : list.items) {
    const auto text = element_text(item);
    if (!text) {
      return text;
    }
    out += *text;
  }
  return out;
}

Result<std::string> JepsenEvents::element_text(const Form& form) {
  auto text = bare(form);
  if (text.find(',') != std::string::npos) {
    return source_.error(form.line, "an element of a list may not contain a comma: {}", text);
  }
  return text + ',';
}

void JepsenEvents::break_ties() {
  // Time, event, whether it is a start, and where the time is stored.
  std::vector<std::tuple<std::int64_t, std::int64_t, bool, std::int64_t*>> moments;
  for (std::size_t i = begin_; i < history_.operations.size(); ++i) {
    auto& operation = history_.operations[i];
    const auto& times = times_[i - begin_];
    moments.emplace_back(operation.start_ns, times.start_at, true, &operation.start_ns);
    if (operation.end_ns != kNever) {
      moments.emplace_back(operation.end_ns, times.end_at, false, &operation.end_ns);
    }
  }
  std::ranges::sort(moments);
  std::int64_t now = 0;
  bool after_end = false;
  for (const auto& [time, event, is_start, stored] : moments) {
    *stored = now = std::max(time, now + (after_end && is_start ? 1 : 0));
    after_end = !is_start;
  }
}

Result<void> JepsenEvents::finish() {
  history_.has_times = timed_ || (begin_ > 0 && history_.has_times);
  for (std::size_t i = begin_; i < history_.operations.size(); ++i) {
    auto& operation = history_.operations[i];
    const auto& times = times_[i - begin_];
    if (!timed_) {
      operation.start_ns = times.start_at;
      operation.end_ns = times.end_at;
    } else if (operation.end_ns < operation.start_ns) {
      return source_.error(times.end_line, "it ends at {} ns, before its start at {} ns",
                           operation.end_ns, operation.start_ns);
    }
    if (keys_apart_ && !read_nil_) {
      // Porcupine's logs: a key that was never written reads as the empty string.
      history_.initial.try_emplace(operation.key, history_.texts.add(""));
    }
  }
  // The order of one file's events says nothing about another file's with the same time.
  if (prefix_.empty() || !timed_) {
    break_ties();
  }
  separate_sets();
  if (abandoned_ > 0) {
    history_.warnings.push_back(
        fmt::format("{}: {} without a completion although their process continued", source_.name,
                    abandoned_ == 1 ? "one operation" : fmt::format("{} operations", abandoned_)));
  }
  return {};
}

}  // namespace kvorum::check
