#include "kv/commands/memory_limit.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "base/work.h"
#include "kv/commands/execute.h"
#include "kv/commands/transaction_size.h"
#include "kv/legacy/rules.h"
#include "model/keyspaces/limit_advice.h"
#include "model/transaction.h"

namespace kvorum::kv {
namespace {

std::size_t memory_limit_of(const Command& command) {
  return std::size_t{command.memory_limit_kb} << 10;
}

// A single command cannot take effect in part, and its own estimate is more exact.
bool is_checked_once(const Command& command) {
  return (command.op == Op::kExec || command.op == Op::kExecWatched) && command.has(kCheckedOnce) &&
         command.number > 1 && command.memory_limit_kb != 0 &&
         !KVORUM_MUTANT(kUncheckedTransaction);
}

std::size_t offset_in(const Elements& elements, std::size_t index) {
  if (elements.large() != nullptr) {
    return elements.large()->offset_of(index);
  }
  return index < elements.size() ? elements.from(index)->begin : elements.bytes().size();
}

}  // namespace

Error over_memory_limit(std::size_t limit, bool names_setting) {
  return {ErrorCode::kGeneric,
          fmt::format("this command needs more than {} bytes of memory; nothing was done{}", limit,
                      names_setting ? raise_advice("command_memory_bytes") : "")};
}

// With its garbage a script can take twice its live objects, so the default is half of the limit
// per command. Small nodes keep the 256 MiB of earlier releases.
std::size_t script_memory_limit(const Options& options) {
  constexpr std::size_t kMinDefaultBytes = std::size_t{256} << 20;
  const auto per_command = options.command_memory_bytes;
  return std::min(options.script_memory_bytes.value_or(std::max(per_command / 2, kMinDefaultBytes)),
                  per_command);
}

ByteView script_memory_setting(const Options& options) {
  return script_memory_limit(options) < options.command_memory_bytes ? "script_memory_bytes"
                                                                     : "command_memory_bytes";
}

bool exceeds_estimate(const Command& command, const Table& table) {
  const auto limit = memory_limit_of(command);
  if (limit == 0 || !well_formed(command)) {
    return false;
  }
  const auto need = estimate_memory(command, table, limit);
  return std::max(need.input, need.working + need.output) > limit;
}

bool is_oversized(const Command& command, const Table& table) {
  return is_checked_once(command) && well_formed(command)
             ? transaction_size(command, &table) > memory_limit_of(command)
             : exceeds_estimate(command, table);
}

bool holds_oversized(const Command& command, const Table& table) {
  return is_oversized(command, table) ||
         (is_transaction(command.op) && !each_command(command, [&table](const Command& inner) {
            return !is_oversized(inner, table);
          }));
}

MemoryScope::MemoryScope(const Command& command, const Table& table, ReplyWriter& reply)
    : command_(command),
      table_(table),
      reply_(reply),
      outer_(std::exchange(table.memory_scope(), this)),
      limit_(command.memory_limit_kb != 0 ? memory_limit_of(command)
             : outer_ != nullptr          ? outer_->limit_
                                          : SIZE_MAX),
      exact_(command.memory_limit_kb != 0 ? !legacy::estimates_reply_size(command)
                                          : outer_ != nullptr && outer_->exact_),
      names_setting_(command.memory_limit_kb != 0 ? !legacy::omits_memory_setting(command)
                                                  : outer_ != nullptr && outer_->names_setting_),
      is_checked_once_(in_transaction()
                           ? outer_->is_checked_once_ && !KVORUM_MUTANT(kLimitInTransaction)
                           : is_checked_once(command)) {}

MemoryScope::~MemoryScope() {
  table_.memory_scope() = outer_;
  if (in_transaction()) {
    (is_write(command_.op) ? outer_->write_output_ : outer_->read_output_) += need_.output;
  }
}

bool MemoryScope::admit_transaction() {
  const auto size = transaction_size(command_, &table_);
  if (size > limit_) {
    return refuse();
  }
  // The writer of a long reply allocates it in one piece.
  return size <= work::kCopyStepBytes || reserve(estimate_memory(command_, table_, limit_));
}

bool MemoryScope::refuse() {
  need_ = {};
  refused_ = true;
  reply_.error(over_memory_limit(limit_, names_setting_));
  return false;
}

bool MemoryScope::admit(Scripts& scripts) {
  if (is_checked_once_ && is_transaction(command_.op)) {
    return admit_transaction();
  }
  if (!reserve(estimate_memory(command_, table_, limit_))) {
    return false;
  }
  if (scripts.missing == nullptr || table_.rows().cold() == 0 || is_transaction(command_.op)) {
    return true;
  }
  // A trial. The command may have been oversized before the earlier ones of its entry ran.
  const auto before = scripts.missing->size();
  if (is_checked_once_) {
    auto unlimited = command_;  // it runs even if it is oversized
    unlimited.memory_limit_kb = 0;
    add_missing(unlimited, table_, is_write(command_.op), *scripts.missing);
  } else {
    add_missing(command_, table_, is_write(command_.op), *scripts.missing);
  }
  if (scripts.missing->size() > before) {
    reply_.error({ErrorCode::kTimeout, "a value that it needs is not in memory"});
    return false;
  }
  return true;
}

bool MemoryScope::fits(const MemoryNeed& need) const {
  if (is_checked_once_) {
    return true;
  }
  auto total = std::max(need.working, need_.working) + std::max(need.output, need_.output);
  if (total > 0 && in_transaction()) {
    total += outer_->write_output_ + (is_write(command_.op) ? 0 : outer_->read_output_);
  }
  return std::max(need.input, total) <= limit_;
}

bool MemoryScope::ignores(const MemoryNeed& at_most) const {
  const auto* const observer = table_.memory_observer();
  return !in_transaction() && fits(at_most) &&
         !(observer != nullptr && observer->is_interested_in(at_most.working + at_most.output) &&
           observer->may_refuse());
}

bool MemoryScope::report(const MemoryNeed& need) const {
  auto* const observer = table_.memory_observer();
  if (observer == nullptr || need.working + need.output == 0) {
    return true;
  }
  const auto bytes = std::max(need.working, need_.working) + std::max(need.output, need_.output) +
                     (in_transaction() ? outer_->write_output_ + outer_->read_output_ : 0);
  return !observer->is_interested_in(bytes) || observer->allocate(bytes);
}

bool MemoryScope::reserve(const MemoryNeed& need) {
  if (!fits(need) || !report(need)) {
    return refuse();
  }
  need_.working = std::max(need_.working, need.working);
  need_.output = std::max(need_.output, need.output);
  expect_output(need_.output);
  return true;
}

void MemoryScope::expect_output(std::size_t bytes) {
  // A transaction's estimate may include its later commands, so keep it until it proves too low.
  const bool is_expected =
      in_transaction() &&
      outer_->write_output_ + outer_->read_output_ + bytes <= outer_->need_.output;
  if (bytes > work::kCopyStepBytes && !is_expected) {
    reply_.expect(bytes);
  }
}

bool reserve_range(const Table& table, const Elements& elements, Span range, RangeUse use) {
  auto* const scope = table.memory_scope();
  const auto need = [&](std::size_t bytes) {
    return MemoryNeed{bytes, use == RangeUse::kCollect ? range.size() * kWorkElementBytes : 0,
                      use == RangeUse::kScan ? 0 : bytes + range.size() * kReplyElementBytes};
  };
  if (scope == nullptr || range.size() == 0) {
    return true;
  }
  const auto exact_need = [&] {
    return need(offset_in(elements, range.end) - offset_in(elements, range.first));
  };
  const auto at_most = need(offset_in(elements, elements.size()));
  if (!scope->ignores(at_most)) {
    return scope->reserve(exact_need());
  }
  // A short range of a large collection is not worth measuring.
  const auto typical = need(at_most.input / elements.size() * range.size());
  if (range.size() > 1 && typical.output > work::kCopyStepBytes / 2) {
    scope->expect_output(exact_need().output);
  }
  return true;
}

}  // namespace kvorum::kv
