#include "node/base/cluster/version_marker.h"

#include <algorithm>

#include "kv/commands/opcodes.h"
#include "kv/machine/evaluation/effects.h"
#include "kv/machine/machine.h"
#include "model/clock_offset.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

std::uint32_t version_of_runs(ByteView runs) {
  std::uint32_t version = 0;
  Reader reader(runs);
  while (const auto head = decode_run_head(reader)) {
    reader.take(head->bytes);
    version = std::max(version, head->version);
  }
  return version;
}

bool are_runs_supported(ByteView runs, bool& needs_evaluation) {
  Reader reader(runs);
  Command command;
  while (!reader.rest().empty()) {
    const auto head = decode_run_head(reader);
    if (!head || !is_readable_version(head->version) || head->count > kMaxEntryCommands) {
      return false;
    }
    Reader body(reader.take(head->bytes));
    for (std::uint32_t i = 0; i < head->count; ++i) {
      if (!decode(body, command) || !kv::is_supported(command)) {
        return false;
      }
      needs_evaluation =
          needs_evaluation ||
          (command.op == Op::kSet ? limits_growth(command) : kv::needs_evaluation(command));
    }
    if (!body.done()) {
      return false;
    }
  }
  return true;
}

// Whether the body is exactly the commands that the head announces.
bool is_run_readable(const RunHead& head, ByteView body) {
  Reader reader(body);
  Command command;
  for (std::uint32_t i = 0; i < head.count; ++i) {
    decode(reader, command);
  }
  return is_readable_version(head.version) && reader.done();
}

void append_with_rejections(RunHead head, ByteView body, Bytes& out) {
  Command rejection;
  rejection.op = Op::kRefuse;
  rejection.number = static_cast<std::int64_t>(ErrorCode::kRefused);
  rejection.args = {
      "the leader cannot decode this command: check that all nodes run the same version"};
  const bool readable = is_run_readable(head, body);
  Reader reader(body);
  Command command;
  Bytes commands;
  for (std::uint32_t i = 0; i < head.count; ++i) {
    const bool accepted = readable && decode(reader, command) && kv::is_supported(command);
    encode(accepted ? command : rejection, commands);
  }
  head.version = readable ? head.version : 0;
  head.bytes = static_cast<std::uint32_t>(commands.size());
  encode(head, out);
  out += commands;
}

}  // namespace

std::uint32_t version_needed(const store::Batch& batch) {
  std::uint32_t version = 0;
  for (const auto& operation : batch.operations) {
    if (const auto* append = std::get_if<store::AppendLog>(&operation)) {
      for (const auto& entry : append->entries) {
        if (entry.type == EntryType::kCommands) {
          version = std::max(version, version_of_runs(*entry.payload));
        } else if (const auto step = ClockStep::of(entry)) {
          version = std::max(version, step->version);
        }
      }
    } else if (const auto* put = std::get_if<store::PutPartition>(&operation)) {
      const auto record = kv::Machine::decode(put->value);
      if (record) {
        version = std::max(version, record->cluster_version);
      }
    }
  }
  return version;
}

void add_version_marker(std::uint32_t version, store::Batch& batch) {
  batch.operations.push_back(put_version(version));
  batch.operations.emplace_back(store::RaiseFormat{});
  batch.sync = true;
}

std::optional<Bytes> reject_unsupported(ByteView runs, bool& needs_evaluation) {
  if (are_runs_supported(runs, needs_evaluation)) {
    return std::nullopt;
  }
  Bytes accepted;
  Reader reader(runs);
  std::size_t commands = 0;
  while (const auto head = decode_run_head(reader)) {
    commands += head->count;
    if (commands > kMaxEntryCommands) {
      break;
    }
    append_with_rejections(*head, reader.take(head->bytes), accepted);
  }
  are_runs_supported(accepted, needs_evaluation);
  return accepted;
}

}  // namespace kvorum::node
