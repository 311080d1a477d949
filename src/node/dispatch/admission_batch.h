// Consecutive commands of one name that a connection sends in one event-loop iteration. The first
// takes the general path, and the others reuse its row, flags, limits, level and partition.
// Policies and keyspaces change only when an iteration ends, and each command that can change the
// connection takes the general path, which ends the batch.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/ascii.h"
#include "commands/arguments.h"
#include "commands/commands.h"
#include "node/base/cluster/value_limit.h"
#include "node/base/cluster/version_gate.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/version.h"

namespace kvorum::node {

class AdmissionBatch {
 public:
  AdmissionBatch(const Runtime& runtime, const VersionGate& version, const ValueLimit& value_limit)
      : runtime_(runtime), version_(version), value_limit_(value_limit) {}

  // Does nothing if the arguments can affect more than `Command::args`. That includes all commands
  // during an upgrade, when some options are not available yet.
  void begin(const Session& session, const Parsed& first, const Terms& terms) {
    const auto& spec = *first.spec;
    if ((!cmd::is_call(spec.op) || cmd::spec_of(spec.group).is_batched) &&
        spec.decode == Decode::kPlain && spec.subcommand_rank == UINT8_MAX &&
        !spec.has(cmd::kStrictSubcommands) && spec.since <= version_.current()) {
      iteration_ = runtime_.iteration();
      conn_ = session.id;
      spec_ = &spec;
      flags_ = first.command.flags;
      memory_limit_kb_ = first.command.memory_limit_kb;
      raised_value_limit_ = first.command.value_limit;
      terms_ = terms;
    }
  }
  void end() { iteration_ = 0; }

  // False also for arguments that the parser might refuse.
  bool accepts(const Session& session, Args args) const {
    if (iteration_ != runtime_.iteration() || conn_ != session.id ||
        !same_word(args[0], spec_->name) || !spec_->accepts(args.size())) {
      return false;
    }
    const auto limit = std::min(Limits{}.key_bytes, value_limit_.bytes());
    return std::ranges::all_of(args, [limit](ByteView arg) { return arg.size() <= limit; });
  }
  // For arguments that it accepts: what CommandBuilder would build.
  Parsed parse(Args args) const {
    Parsed parsed;
    parsed.spec = spec_;
    auto& command = parsed.command;
    command.op = spec_->op;
    command.flags = flags_;
    command.number = spec_->preset_number;
    command.memory_limit_kb = memory_limit_kb_;
    command.value_limit = raised_value_limit_;
    command.args.reserve(args.size() - 1);
    for (const auto arg : args.subspan(1)) {
      command.args.push_back(arg);
    }
    return parsed;
  }
  const Terms& terms() const { return terms_; }

 private:
  const Runtime& runtime_;
  const VersionGate& version_;
  const ValueLimit& value_limit_;
  std::uint64_t iteration_ = 0;  // 0: there is no batch
  ConnId conn_;
  const CommandSpec* spec_ = nullptr;
  std::uint32_t flags_ = 0;
  std::uint32_t memory_limit_kb_ = 0;
  std::uint32_t raised_value_limit_ = 0;
  Terms terms_;
};

}  // namespace kvorum::node
