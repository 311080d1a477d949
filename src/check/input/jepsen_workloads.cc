// The events of Jepsen's bank, counter, set and mutex workloads as ordinary operations.
#include <fmt/format.h>

#include <limits>

#include "base/parse.h"
#include "check/input/jepsen.h"

namespace kvorum::check {

Result<void> JepsenEvents::read_workload_call(const Event& event, Open& open, Operation call) {
  const auto& f = *event.f;
  const auto& value = event.value_or_nil();
  open.shape = Shape::kWorkload;
  const bool keyed = event.key != nullptr && !event.key->is_nil();
  call.key = history_.texts.add(keyed ? bare(*event.key) : to_string(workload_));
  const bool bank = workload_ == WorkloadKind::kBank;
  const bool mutex = workload_ == WorkloadKind::kMutex;
  if (bank && f.is_word("transfer")) {
    return read_transfer(event, call);
  }
  if (mutex && (f.is_word("acquire") || f.is_word("release"))) {
    const auto held = history_.texts.add("held");
    call.op = HistoryOp::kCas;
    (f.is_word("acquire") ? call.value : call.expect) = held;
    call.key = value.is_pair() ? history_.texts.add(bare(value.items[0])) : call.key;
  } else if (!mutex && f.is_word("read")) {
    call.exec = bank ? transactions_++ : -1;
  } else if (workload_ == WorkloadKind::kCounter && f.is_word("add")) {
    call.op = HistoryOp::kIncr;
    call.key = value.is_pair() ? history_.texts.add(bare(value.items[0])) : call.key;
    const auto amount = read_amount(value.is_pair() ? &value.items[1] : &value, event.line);
    if (!amount) {
      return std::unexpected(amount.error());
    }
    call.by = *amount;
  } else if (workload_ == WorkloadKind::kSet && f.is_word("add")) {
    const auto element = element_text(value);
    if (!element) {
      return std::unexpected(element.error());
    }
    call.op = HistoryOp::kAppend;
    call.value = history_.texts.add(*element);
    if (value.is_pair()) {
      pair_adds_.push_back({history_.operations.size(), history_.texts.add(bare(value.items[0])),
                            history_.texts.add(bare(value.items[1]) + ',')});
    }
  } else {
    return source_.error(event.line, "the {} workload has no operation {}", to_string(workload_),
                         edn_of(f));
  }
  history_.operations.push_back(call);
  return {};
}

Result<std::int64_t> JepsenEvents::read_amount(const Form* amount, std::uint32_t line) const {
  const auto number = amount == nullptr ? std::nullopt : parse_number<std::int64_t>(amount->text);
  if (!number || *number == std::numeric_limits<std::int64_t>::min()) {
    return source_.error(line, "the amount must be a whole number, not {}",
                         amount == nullptr ? "nil" : shown(edn_of(*amount)));
  }
  return *number;
}

Result<void> JepsenEvents::read_transfer(const Event& event, Operation call) {
  const auto& value = event.value_or_nil();
  if (value.kind != Form::Kind::kMap || value.find("from") == nullptr ||
      value.find("to") == nullptr) {
    return source_.error(event.line, "a transfer is {{:from account, :to account, :amount n}}");
  }
  const auto amount = read_amount(value.find("amount"), event.line);
  if (!amount) {
    return std::unexpected(amount.error());
  }
  call.op = HistoryOp::kIncr;
  call.exec = transactions_++;
  for (const auto& [account, by] : {std::pair("from", -*amount), std::pair("to", *amount)}) {
    call.key = history_.texts.add(bare(*value.find(account)));
    call.by = by;
    history_.operations.push_back(call);
  }
  return {};
}

Result<void> JepsenEvents::read_workload_result(const Event& event, std::size_t read) {
  const auto* value = &event.value_or_nil();
  if (workload_ == WorkloadKind::kBank) {
    return read_balances(event, read);
  }
  auto& get = history_.operations[read];
  const bool set = workload_ == WorkloadKind::kSet;
  if (value->is_pair() && !value->items[0].is_list() &&
      (!set || value->items[1].is_list() || value->items[1].is_nil())) {
    independent_sets_ = set;
    get.key = history_.texts.add(bare(value->items[0]));
    value = &value->items[1];
  }
  if (set && !value->is_list() && !value->is_nil()) {
    return source_.error(event.line, "a read of a set returns a collection, not {}",
                         shown(edn_of(*value)));
  }
  if (!set && !value->is_nil() && !parse_number<std::int64_t>(value->text)) {
    return source_.error(event.line, "a read of a counter returns a whole number, not {}",
                         shown(edn_of(*value)));
  }
  return read_step_value(*value, get.value);
}

// The read becomes one get per account. A list has the balances of the accounts 0, 1, 2, ...
Result<void> JepsenEvents::read_balances(const Event& event, std::size_t read) {
  const auto& value = event.value_or_nil();
  const bool named = value.kind == Form::Kind::kMap;
  if (!named && !value.is_list()) {
    return source_.error(event.line, "a read of the bank returns a map of balances, not {}",
                         shown(edn_of(value)));
  }
  for (std::size_t i = 0; i < value.items.size(); i += named ? 2 : 1) {
    const auto& balance = value.items[named ? i + 1 : i];
    if (!balance.is_nil() && !parse_number<std::int64_t>(balance.text)) {
      return source_.error(event.line, "a balance must be a whole number, not {}",
                           shown(edn_of(balance)));
    }
    auto get = history_.operations[read];
    get.key = history_.texts.add(named ? bare(value.items[i]) : fmt::to_string(i));
    get.value = balance.is_nil() ? kAbsent : history_.texts.add(balance.text);
    if (i == 0) {
      history_.operations[read] = get;
    } else {
      const auto times = times_[read - begin_];
      history_.operations.push_back(get);
      times_.push_back(times);
    }
  }
  return {};
}

// An add of [k v] adds v to the set k if the reads return [k elements]. Otherwise it adds a pair.
void JepsenEvents::separate_sets() {
  for (std::size_t i = 0; independent_sets_ && i < pair_adds_.size(); ++i) {
    auto& add = history_.operations[pair_adds_[i].operation];
    add.key = pair_adds_[i].key;
    add.value = pair_adds_[i].element;
  }
}

}  // namespace kvorum::check
