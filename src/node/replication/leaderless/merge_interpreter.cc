#include "node/replication/leaderless/merge_interpreter.h"

#include <algorithm>
#include <memory>

#include "base/fiber.h"
#include "kv/base/kept_reply.h"
#include "kv/commands/execute.h"
#include "kv/storage/value.h"
#include "model/calls.h"
#include "node/replication/leaderless/merge_block.h"
#include "node/replication/leaderless/merge_values.h"

namespace kvorum::node {
namespace {

bool is_call_of(const Command& command, Call call) {
  return cmd::is_call(command.op) && static_cast<Call>(command.number) == call;
}

// Of a command with one key.
std::size_t key_position(const Command& command) {
  const auto range = cmd::key_range(cmd::spec_of(command).keys[0], key_args(command));
  return range.empty() ? 0 : static_cast<std::size_t>(range.data() - command.args.data());
}

bool is_block(const Command& command) { return is_transaction(command.op) || is_script(command); }

std::unexpected<Error> unsupported_command() {
  return fail(ErrorCode::kRefused, "the replica does not support that command");
}

// Counts the metadata too, which is most of a small element.
std::int64_t memory_usage_of(ByteView key, const dynamo::MergeRecord& record) {
  return static_cast<std::int64_t>(kv::Table::kKeyOverhead + key.size() + record.bytes() +
                                   record.context().seen().size() * sizeof(dynamo::Context::Seen));
}

}  // namespace

MergeInterpreter::MergeInterpreter(const kv::Options& options)
    : options_(options), scripts_(PartitionId(), kv::Options()), scratch_(options.chunk_bytes) {}

std::optional<ByteView> MergeInterpreter::decode_command(const Call& call) {
  Reader reader(call.command);
  const bool is_valid = decode(reader, command_) && (reader.done() || is_block(command_)) &&
                        kv::well_formed(command_);
  return is_valid ? std::optional(reader.rest()) : std::nullopt;
}

cmd::Merge MergeInterpreter::action() const {
  const auto op = command_.op;
  const bool has_several_keys = op == Op::kMSet || op == Op::kMGet ||
                                ((op == Op::kDel || op == Op::kExists) && command_.args.size() > 1);
  return has_several_keys ? cmd::Merge::kNone : merge_action_of(command_);
}

void MergeInterpreter::prepare_command() {
  command_.args[key_position(command_)] = MergeTable::kKey;
  // Its sender may not have learned the cluster version yet.
  if (command_.op == Op::kCall) {
    command_.flags |= kMayBeLarge;
  }
  command_.flags &= ~std::uint32_t{kRestoresSparse};  // a record stores the whole string
  mark_version6(command_);
  if (command_.memory_limit_kb == 0) {
    limit_memory(command_, options_.command_memory_bytes);
  }
  command_.memory_limit_kb = std::min(command_.memory_limit_kb, kMaxReplyKb);
  mark_version7(command_);
}

kv::Table& MergeInterpreter::load(const Call& call) {
  const auto& record = call.record;
  names_.clear();
  if (!record.exists(call.now)) {
    scratch_.clear();
    return scratch_.table();
  }
  const auto wanted = merge_type_for(command_);
  const bool uses_value =
      (wanted == dynamo::ValueType::kNone || wanted == record.type()) &&
      kv::needs_values(command_) && command_.op != Op::kExpire && command_.op != Op::kPersist &&
      !is_call_of(command_, kvorum::Call::restore) && !is_call_of(command_, kvorum::Call::memory);
  if (!uses_value || add_named_elements(command_, names_)) {
    scratch_.load_named(record, {names_.data(), names_.size()});
    return scratch_.table();
  }
  auto& view = record.view();
  // A view has a fixed cost of several kilobytes.
  const bool deserves_view = call.is_large && record.bytes() > scratch_.table().page_bytes() &&
                             (is_collection(record.type()) || !record.expires_in_parts());
  if (!deserves_view) {
    view.reset();
  }
  // Of the writes to a collection, only pops get here.
  if (!deserves_view || (is_write(command_.op) && record.type() == dynamo::ValueType::kString)) {
    scratch_.load_all(record, call.now);
    return scratch_.table();
  }
  auto& table = view_of(record);
  table.refresh(record);
  table.table().set_clock_offset(clock_offset());
  return table.table();
}

MergeTable& MergeInterpreter::view_of(const dynamo::MergeRecord& record) const {
  auto& view = record.view();
  if (view == nullptr) {
    view = std::make_unique<MergeTable>(options_.chunk_bytes);
  }
  return static_cast<MergeTable&>(*view);
}

bool MergeInterpreter::update_view(const dynamo::MergeRecord& record, std::size_t elements) {
  const Fiber::NoYield no_yield;
  return view_of(record).refresh_some(record, elements);
}

Result<void> MergeInterpreter::write(const Call& call, std::vector<dynamo::Edit>& edits,
                                     Bytes& reply) {
  const auto sources = decode_command(call);
  if (!sources || !is_write(command_.op)) {
    return unsupported_command();
  }
  const Fiber::NoYield no_yield;  // the core must not be suspended
  const auto merge = action();
  if (has_action(merge) && merge != cmd::Merge::kScript) {
    return write_command(merge, call, edits.front(), reply);
  }
  return is_block(command_) ? MergeBlock(*this, call, *sources, edits).run(Command(command_), reply)
                            : unsupported_command();
}

Result<void> MergeInterpreter::read(const Call& call, Bytes& reply) {
  const auto sources = decode_command(call);
  if (!sources || is_write(command_.op)) {
    return unsupported_command();
  }
  const Fiber::NoYield no_yield;
  if (action() == cmd::Merge::kRead) {
    read_command(call, reply);
    return {};
  }
  std::vector<dynamo::Edit> none;
  return is_block(command_) ? MergeBlock(*this, call, *sources, none).run(Command(command_), reply)
                            : unsupported_command();
}

Result<void> MergeInterpreter::run(const Command& command, const Call& call, dynamo::Edit& edit,
                                   Bytes& reply) {
  command_ = command;
  const auto merge = action();
  if (!has_action(merge) || merge == cmd::Merge::kScript) {
    return unsupported_command();
  }
  if (merge != cmd::Merge::kRead) {
    return write_command(merge, call, edit, reply);
  }
  read_command(call, reply);
  return {};
}

void MergeInterpreter::read_command(const Call& call, Bytes& reply) {
  kv::ReplyRecorder recorder(reply);
  if (call.record.exists(call.now) && read_directly(call, recorder)) {
    return;
  }
  run_read(call, recorder);
  if (is_call_of(command_, kvorum::Call::memory) && call.record.exists(call.now) &&
      !kv::is_recorded_error(reply)) {
    reply.clear();
    recorder.integer(memory_usage_of(call.key, call.record));
  }
}

// Serves what would otherwise copy a whole value to return only its size, or a part of it.
bool MergeInterpreter::read_directly(const Call& call, ReplyWriter& reply) const {
  const auto& record = call.record;
  const auto op = command_.op;
  if (record.type() == dynamo::ValueType::kString &&
      (op == Op::kGet || op == Op::kStrLen || op == Op::kGetRange)) {
    Bytes storage;
    const auto text = text_of(record.find({}, call.now).value_or(dynamo::ElementValue()), storage);
    op == Op::kStrLen ? reply.integer(std::ssize(text))
                      : reply.bulk(op == Op::kGet ? text : kv::range_of(text, command_));
    return true;
  }
  const bool counts = is_call_of(command_, kvorum::Call::hlen) ||
                      is_call_of(command_, kvorum::Call::scard) ||
                      is_call_of(command_, kvorum::Call::zcard);
  if (counts && merge_type_for(command_) == record.type()) {
    reply.integer(static_cast<std::int64_t>(record.size()));
    return true;
  }
  return false;
}

void MergeInterpreter::run_read(const Call& call, ReplyWriter& reply) {
  prepare_command();
  kv::read(command_, {load(call), call.now, reply, scripts_});
  scratch_.trim();
}

}  // namespace kvorum::node
