// MergeInterpreter: what a write does to a record.
#include <algorithm>
#include <optional>
#include <utility>

#include "kv/base/kept_reply.h"
#include "kv/base/number.h"
#include "kv/commands/execute.h"
#include "kv/commands/strings/write_options.h"
#include "kv/storage/string_value.h"
#include "model/calls.h"
#include "node/replication/leaderless/merge_interpreter.h"
#include "node/replication/leaderless/merge_values.h"

namespace kvorum::node {
namespace {

using EditAction = dynamo::Edit::Step::Action;
using MergeCall = dynamo::Interpreter::Call;

constexpr std::size_t kElementMetadataBytes = 48;  // of metadata, at most

// Turns the members of a reply into removals.
class ReplyRemovals final : public ReplyWriter {
 public:
  explicit ReplyRemovals(dynamo::Edit& edit) : edit_(edit) {}

  void bulk(ByteView name) override { edit_.steps.push_back({EditAction::kRemove, Bytes(name)}); }
  void status(ByteView) override {}
  void integer(std::int64_t) override {}
  void nil() override {}
  void real(ByteView) override {}
  void array(std::size_t) override {}
  void map(std::size_t) override {}

  std::optional<Error> failure;

 private:
  void put_error(const Error& error) override { failure = error; }

  dynamo::Edit& edit_;
};

void set_expiry(std::optional<WallMs> deadline, dynamo::Edit& edit) {
  edit.expiry = deadline ? dynamo::Edit::Expiry::kSet : dynamo::Edit::Expiry::kPersist;
  edit.deadline = deadline.value_or(WallMs());
}

// What SET does.
void put_string(ByteView value, std::optional<WallMs> deadline, bool keeps_ttl,
                const MergeCall& call, dynamo::Edit& edit) {
  const bool exists = call.record.exists(call.now);
  edit.clears = !keeps_ttl || (exists && call.record.type() != dynamo::ValueType::kString);
  if (deadline && *deadline <= call.now) {
    return;
  }
  edit.type = dynamo::ValueType::kString;
  edit.steps.emplace_back().value = value;
  if (!keeps_ttl) {
    set_expiry(deadline, edit);
  } else if (edit.clears && call.record.deadline()) {
    set_expiry(call.record.deadline(), edit);
  }
}

Result<void> set_string(const Command& command, const MergeCall& call, ClockOffset offset,
                        dynamo::Edit& edit) {
  std::optional<WallMs> deadline;
  if (!kv::lifetime_of(command, call.now, offset, deadline)) {
    return fail(ErrorCode::kGeneric, "invalid expire time in 'set' command");
  }
  put_string(command.args[1], deadline, command.has(kKeepTtl), call, edit);
  edit.tag = tag_of(command);
  return {};
}

std::optional<dynamo::ElementValue> element_before(const MergeCall& call, ByteView name) {
  return call.record.exists(call.now) ? call.record.find(name, call.now) : std::nullopt;
}

// The start of a reply with two elements, of which the first is this key.
Bytes named_reply_head(ByteView key) {
  Bytes head;
  kv::ReplyRecorder recorder(head);
  recorder.array(2);
  recorder.bulk(key);
  return head;
}

// INCRBY of a 64-bit integer. Empty: the handler must run.
std::optional<std::int64_t> incremented(const MergeCall& call, std::int64_t delta) {
  if (!call.record.exists(call.now)) {
    return delta;
  }
  const auto old = call.record.type() == dynamo::ValueType::kString ? call.record.find({}, call.now)
                                                                    : std::nullopt;
  if (!old) {
    return std::nullopt;
  }
  const auto base = old->base ? kv::parse_integer(*old->base) : 0;
  const auto sum = old->sum ? old->sum->to_integer() : 0;
  std::int64_t total = 0;
  const bool fits = base && sum && !__builtin_add_overflow(*base, *sum, &total) &&
                    !__builtin_add_overflow(total, delta, &total);
  return fits ? std::optional(total) : std::nullopt;
}

std::unexpected<Error> too_many_record_bytes() {
  return fail(ErrorCode::kTooLong,
              "with conflict=merge, a key may hold at most {} bytes; nothing was done",
              MergeInterpreter::kMaxBytes);
}

// A merge may have taken the record beyond a limit. Then it may still change, but not grow.
Result<void> check_growth(const MergeCall& call, const dynamo::Edit& edit) {
  const bool keeps = !edit.clears && call.record.exists(call.now);
  const auto elements_before = keeps ? call.record.size() : 0;
  const auto bytes_before = keeps ? call.record.bytes() : 0;
  auto elements = elements_before;
  auto bytes = bytes_before;
  for (const auto& step : edit.steps) {
    if (step.action != EditAction::kRemove) {
      ++elements;
      bytes += kElementMetadataBytes + step.name.size() + step.value.size();
    }
  }
  if (elements <= MergeInterpreter::kMaxElements && bytes <= MergeInterpreter::kMaxBytes) {
    return {};
  }
  for (const auto& step : edit.steps) {
    const bool adds = step.action != EditAction::kRemove;
    if (const auto old = keeps && adds ? call.record.find(step.name) : std::nullopt) {
      --elements;
      bytes -= kElementMetadataBytes + step.name.size();
      bytes -= step.action == EditAction::kPut && old->base ? old->base->size() : 0;
    }
  }
  if (elements > std::max(elements_before, MergeInterpreter::kMaxElements)) {
    return fail(ErrorCode::kTooLong,
                "with conflict=merge, a key may hold at most {} elements; nothing was done",
                MergeInterpreter::kMaxElements);
  }
  if (bytes > std::max(bytes_before, MergeInterpreter::kMaxBytes)) {
    return too_many_record_bytes();
  }
  return {};
}

}  // namespace

Result<void> MergeInterpreter::write_command(cmd::Merge action, const Call& call,
                                             dynamo::Edit& edit, Bytes& reply) {
  kv::ReplyRecorder recorder(reply);
  if (const auto total =
          command_.op == Op::kIncrBy ? incremented(call, command_.number) : std::nullopt) {
    edit.type = dynamo::ValueType::kString;
    auto& step = edit.steps.emplace_back();
    step.action = EditAction::kAdd;
    step.amount = dynamo::Amount(command_.number);
    recorder.integer(*total);
    return {};
  }
  if (action == cmd::Merge::kDelete) {
    edit.clears = true;
    recorder.integer(call.record.exists(call.now) ? 1 : 0);
    return {};
  }
  Result<void> done;
  if (action == cmd::Merge::kSet) {
    done = set_string(command_, call, clock_offset(), edit);
    recorder.status("OK");
  } else {
    done = derive(action, call, edit, reply);
    scratch_.trim();
  }
  return done ? check_growth(call, edit) : done;
}

Result<void> MergeInterpreter::derive(cmd::Merge action, const Call& call, dynamo::Edit& edit,
                                      Bytes& reply) {
  using enum cmd::Merge;
  const auto type = merge_type_for(command_);
  if (action == kRemoveRange) {
    return remove_range(call, edit, reply);
  }
  if (action == kTakes &&
      (type == dynamo::ValueType::kSet || type == dynamo::ValueType::kSortedSet)) {
    return pop(call, edit, reply);
  }
  if (auto ran = run_write(call, reply); !ran) {
    return ran;
  }
  if (action == kRestore) {
    return derive_restored(edit);
  }
  if (action == kExpire) {
    derive_expiry(call, edit);
  } else if (action == kIncrement) {
    if (!kv::is_nil(reply)) {  // otherwise a condition of ZADD has failed
      edit.type = type;
      derive_increment(call, edit);
    }
  } else if (type == dynamo::ValueType::kString) {
    derive_string(action, call, edit);
  } else if (action == kCondition || score_options_of(command_).is_conditional()) {
    derive_changed_puts(call, edit);
  } else if (action == kPut) {
    edit.type = type;
    derive_puts(edit);
  } else {
    edit.type = type;
    for (const auto name : names_) {
      if (call.record.find(name)) {
        edit.steps.push_back({EditAction::kRemove, Bytes(name)});
      }
    }
  }
  return {};
}

Result<void> MergeInterpreter::run_write(const Call& call, Bytes& reply) {
  prepare_command();
  kv::ReplyRecorder recorder(reply);
  const kv::KeyRef key(MergeTable::kKey);
  // It also seeds SPOP, so it differs from write to write. A row does not store the highest bit.
  version_ = {
      (HybridTime::at(call.now).packed + call.record.stamp().packed + version_.packed) >> 1 | 1};
  kv::write(command_, {load(call), value_limit_of(command_, options_.max_value_bytes), call.now,
                       version_, recorder, key, scripts_});
  if (kv::is_recorded_error(reply)) {
    return std::unexpected(kv::recorded_error(reply));
  }
  return {};
}

// The handler may run on the record's view. The next refresh restores the members there, unless
// the edit has removed them from the record by then.
Result<void> MergeInterpreter::pop(const Call& call, dynamo::Edit& edit, Bytes& reply) {
  edit.type = merge_type_for(command_);
  if (auto ran = run_write(call, reply); !ran) {
    return ran;
  }
  ReplyRemovals removals(edit);
  kv::replay_own(reply, removals);
  if (cmd::spec_of(command_).has(cmd::kMovableKeys) && !kv::is_nil(reply)) {
    edit.steps.erase(edit.steps.begin());  // ZMPOP returns the key first
    reply.replace(0, named_reply_head(MergeTable::kKey).size(), named_reply_head(call.key));
  }
  if (const auto& view = call.record.view()) {
    for (const auto& step : edit.steps) {
      view->changed.push_back(step.name);
    }
  }
  return {};
}

// The matching read has the same arguments and errors, and leaves the view as it is.
Result<void> MergeInterpreter::remove_range(const Call& call, dynamo::Edit& edit, Bytes& reply) {
  using enum kvorum::Call;
  const auto removal = static_cast<kvorum::Call>(command_.number);
  command_.op = Op::kAsk;
  command_.number = static_cast<std::int64_t>(removal == zremrangebyrank    ? zrange
                                              : removal == zremrangebyscore ? zrangebyscore
                                                                            : zrangebylex);
  ReplyRemovals removals(edit);
  run_read(call, removals);
  if (removals.failure) {
    return std::unexpected(std::move(*removals.failure));
  }
  edit.type = dynamo::ValueType::kSortedSet;
  kv::ReplyRecorder(reply).integer(std::ssize(edit.steps));
  return {};
}

// A command that changes nothing, such as PERSIST on a key without a TTL, must not win over a
// concurrent EXPIRE.
void MergeInterpreter::derive_expiry(const Call& call, dynamo::Edit& edit) {
  if (!call.record.exists(call.now)) {
    return;
  }
  const bool is_conditional =
      (command_.flags & (kIfAbsent | kIfPresent | kIfGreater | kIfLess)) != 0;
  const bool sets_ttl =
      !is_conditional && (command_.has(kRelativeTtl) || command_.has(kAbsoluteTtl));
  edit.clears = scratch_.row() == nullptr;
  if (!edit.clears && (sets_ttl || scratch_.deadline() != call.record.deadline())) {
    set_expiry(scratch_.deadline(), edit);
  }
}

void MergeInterpreter::derive_string(cmd::Merge action, const Call& call, dynamo::Edit& edit) {
  const bool existed = call.record.exists(call.now);
  const auto* const row = scratch_.row();
  if (row == nullptr || row->version() != version_) {
    edit.clears = row == nullptr && existed;
    return;
  }
  if (action == cmd::Merge::kUnite) {
    edit.type = dynamo::ValueType::kString;
    edit.rule = dynamo::Entry::Rule::kUnion;
    derive_puts(edit);
  } else if (action == cmd::Merge::kBoundedIncrement) {
    edit.type = dynamo::ValueType::kString;
    derive_increment(call, edit);
    if (scratch_.deadline() != (existed ? call.record.deadline() : std::nullopt)) {
      set_expiry(scratch_.deadline(), edit);
    }
  } else {
    put_string(kv::StringValue(scratch_.table(), row).read(), scratch_.deadline(),
               command_.has(kKeepTtl), call, edit);
    edit.tag = row->tag();
  }
}

// An element whose condition has failed is not written, so it does not survive a concurrent
// removal.
void MergeInterpreter::derive_changed_puts(const Call& call, dynamo::Edit& edit) {
  if (scratch_.row() == nullptr) {
    return;
  }
  edit.type = merge_type_for(command_);
  derive_puts(edit);
  const auto is_unchanged = [&](const dynamo::Edit::Step& step) {
    const auto old = element_before(call, step.name);
    return old &&
           step.value == (edit.type == dynamo::ValueType::kSortedSet ? encode_score(score_of(*old))
                                                                     : text_of(*old));
  };
  edit.steps.erase(std::remove_if(edit.steps.begin(), edit.steps.end(), is_unchanged),
                   edit.steps.end());
  const auto options = score_options_of(command_);
  edit.rule = options.greater ? dynamo::Entry::Rule::kMaxScore
              : options.less  ? dynamo::Entry::Rule::kMinScore
                              : dynamo::Entry::Rule::kLast;
}

void MergeInterpreter::derive_increment(const Call& call, dynamo::Edit& edit) {
  derive_puts(edit);
  auto& step = edit.steps.front();
  const auto old = element_before(call, step.name).value_or(dynamo::ElementValue());
  auto amount = edit.type == dynamo::ValueType::kSortedSet
                    ? increment_to(Reader(step.value).fixed<double>(), old)
                    : increment_to(step.value, old);
  if (!amount) {
    edit.tag = old.tag;
    return;
  }
  step.action = EditAction::kAdd;
  step.value.clear();
  step.amount = std::move(*amount);
}

// Every element of the table was named by the command, so each is put, changed or not.
void MergeInterpreter::derive_puts(dynamo::Edit& edit) {
  const auto& row = *scratch_.row();
  if (row.type() == kv::Type::kString) {
    edit.steps.emplace_back().value = kv::StringValue(scratch_.table(), &row).read();
    return;
  }
  const auto elements = scratch_.table().elements(row);
  edit.steps.reserve(elements.size());
  for (const auto& element : elements) {
    auto& step = edit.steps.emplace_back();
    step.name = element.name;
    step.value = kv::has_scores(row.type()) ? encode_score(element.score) : Bytes(element.value);
  }
}

Result<void> MergeInterpreter::derive_restored(dynamo::Edit& edit) {
  edit.clears = true;
  const auto* const row = scratch_.row();
  if (row == nullptr) {  // it had expired
    return {};
  }
  const auto& table = scratch_.table();
  edit.type = merge_type_of(row->type());
  if (edit.type == dynamo::ValueType::kNone || !kv::FieldTtls(table.large(*row)).empty()) {
    return fail(ErrorCode::kRefused,
                "lists, streams and the TTLs of fields need an ordered keyspace, and this one is "
                "leaderless");
  }
  if (table.value_bytes(*row) > kMaxBytes) {
    return too_many_record_bytes();
  }
  derive_puts(edit);
  set_expiry(table.deadline(*row), edit);
  return {};
}

}  // namespace kvorum::node
