// Scripts in entries of cluster version 5 and below, which every replica runs when it applies them.
// Their results may never change. Newer ones are evaluated (kv/machine/evaluation/).
#include "script/legacy/script.h"

#include <algorithm>
#include <array>
#include <vector>

#include "base/ascii.h"
#include "base/check.h"
#include "base/sha1.h"
#include "kv/base/kept_reply.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/commands/scripts.h"
#include "kv/commands/streams/feed.h"
#include "kv/commands/strings/string_match.h"
#include "kv/legacy/version5.h"
#include "kv/machine/state.h"
#include "kv/storage/undo.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

// What a command is worth besides what it looks at and answers.
constexpr std::int64_t kCallSteps = 50;
constexpr std::int64_t kRowSteps = 8;          // of KEYS and SCAN
constexpr std::int64_t kBytesAStep = 32;       // of texts and answers
constexpr std::int64_t kPackedBytesAStep = 4;  // of collections
constexpr std::int64_t kRightsBytesAStep = 4;

// What the caller may do; empty: all.
ByteView rights_of(const Command& command) {
  return command.has(kOfUser) ? command.args.back() : ByteView();
}

// Runs a script's commands on the rows.
class Caller final : public script::v5::Host {
 public:
  Caller(const CallStep& step, bool writes)
      : step_(step),
        writes_(writes),
        rights_bytes_(static_cast<std::int64_t>(rights_of(step.command).size())),
        chance_(step.chance()) {
    if (step.scripts.translate != nullptr) {
      translate_ = step.scripts.translate(rights_of(step.command), step.scripts.max_value_bytes);
    }
  }

  void forbid_writes() override { writes_ = false; }

  std::optional<std::int64_t> call(std::span<const ByteView> args, ReplyWriter& reply) override {
    Bytes answer;
    ReplyRecorder recorder(answer);
    auto steps = kCallSteps + rights_bytes_ / kRightsBytesAStep;
    if (auto command = translated(args); !command) {
      recorder.error(command.error());
    } else if (command->op == Op::kSay && command->args.empty()) {
      tell_time(recorder);
    } else if (!has_rows(*command)) {
      return std::nullopt;
    } else {
      steps += work_of(*command);
      const auto* const missing = step_.scripts.missing;
      const auto before = missing != nullptr ? missing->size() : 0;
      run(*command, recorder);
      if (missing != nullptr && missing->size() > before) {
        return std::nullopt;
      }
    }
    // Only now, since Lua may refuse it.
    replay_own(answer, reply);
    return steps + static_cast<std::int64_t>(answer.size()) / kBytesAStep;
  }

 private:
  // Of what the command looks at.
  std::int64_t work_of(const Command& command) const {
    const auto bytes = static_cast<std::int64_t>(value_bytes(command, step_.table, Reach::kWork));
    if (command.op != Op::kCall && command.op != Op::kAsk) {
      return bytes / kBytesAStep;
    }
    return command.number == static_cast<std::int64_t>(Call::lcs) ? bytes * bytes / 16
                                                                  : bytes / kPackedBytesAStep;
  }

  bool walks(const Command& command) const {
    return command.op == Op::kKeys || command.op == Op::kScan;
  }

  // The parser of these versions refused such a SETRANGE before it checked keys and permissions.
  // Today's parser does the same for kRefusedOffset.
  static constexpr ByteView kRefusedOffset = "536870912";
  bool writes_beyond_value_limit(const cmd::CommandSpec* spec,
                                 std::span<const ByteView> args) const {
    if (spec == nullptr || spec->op != Op::kSetRange || args.size() != 4 || args[3].empty()) {
      return false;
    }
    const auto offset = parse_integer(args[2]).value_or(-1);
    return offset >= 0 &&
           static_cast<std::size_t>(offset) + args[3].size() > step_.scripts.max_value_bytes;
  }

  // Parses the call as these versions did, so that it gets the same error.
  Result<Command> parsed(const cmd::CommandSpec* spec, std::span<const ByteView> args) {
    if (writes_beyond_value_limit(spec, args)) {
      return translate_(std::array{args[0], args[1], kRefusedOffset, args[3]});
    }
    if (spec != nullptr && spec->op == Op::kLoadScript && args.size() > 1 &&
        same_word(args[1], "SHOW")) {
      return fail(ErrorCode::kGeneric, "unknown subcommand '{}'. Try SCRIPT HELP.", args[1]);
    }
    constexpr std::size_t kFirstSetOption = 3;
    if (spec == nullptr || spec->op != Op::kSet || args.size() <= kFirstSetOption) {
      return translate_(args);
    }
    std::vector<ByteView> known(args.begin(), args.end());
    std::replace_if(
        known.begin() + kFirstSetOption, known.end(),
        [](ByteView word) { return parse_match_option(word).has_value(); }, ByteView("unknown"));
    return translate_(known);
  }

  Result<Command> translated(std::span<const ByteView> args) {
    if (!translate_) {
      return fail(ErrorCode::kGeneric, "scripts have no commands here");
    }
    const auto* spec = cmd::find_command(args[0]);
    if (spec != nullptr ? legacy::is_unknown_to_version5(*spec) : same_word(args[0], "CLUSTER")) {
      return fail(ErrorCode::kGeneric, "Unknown Redis command called from script");
    }
    auto command = parsed(spec, args);
    if (spec != nullptr && (command || command.error().code == ErrorCode::kNoPerm) &&
        legacy::is_forbidden_in_version5_scripts(*spec)) {
      return fail(ErrorCode::kGeneric, "This Redis command is not allowed from script");
    }
    if (!command) {
      return command;
    }
    if (command->op == Op::kCall && legacy::has_version6_option(*command)) {
      // GEORADIUS with STORE is a read here, which fails when it reaches that option.
      *command = {spec->op, 0, spec->preset_number, 0, {args.begin() + 1, args.end()}};
    }
    if (legacy::has_version6_option(*command)) {
      return fail(ErrorCode::kGeneric, "Wrong number of args calling Redis command from script");
    }
    if (is_write(command->op) && !writes_) {
      return fail(ErrorCode::kGeneric, "Write commands are not allowed from read-only scripts.");
    }
    const bool everywhere = walks(*command) || command->op == Op::kDbSize;
    bool here = !everywhere || partitions_in_reach(step_.command) <= 1;
    each_key(*command, [&](ByteView key) {
      here = here && reaches(step_.command, step_.scripts.partition, slot_of(key));
    });
    if (!here) {
      return fail(ErrorCode::kCrossSlot);
    }
    if (walks(*command) &&
        kRowSteps * static_cast<std::int64_t>(step_.table.size()) > script::v5::kMostSteps) {
      return fail(ErrorCode::kGeneric, "there are too many keys for a script to go through");
    }
    if (command->op == Op::kCall || command->op == Op::kAsk) {
      command->flags |= step_.command.flags & kMayBeLarge;
      command->number2 =
          finds_keys(*command) ? step_.command.number2 : static_cast<std::int64_t>(chance_.next());
    }
    return command;
  }

  // False: some are cold, and the script must be run again.
  bool has_rows(const Command& command) const {
    if (step_.table.cold() == 0) {
      return true;
    }
    std::vector<ColdRow> missing;
    add_missing(command, step_.table, is_write(command.op), missing);
    if (!missing.empty() && step_.scripts.missing != nullptr) {
      step_.scripts.missing->insert(step_.scripts.missing->end(), missing.begin(), missing.end());
    }
    return missing.empty();
  }

  void run(const Command& command, ReplyWriter& reply) {
    if (step_.target != nullptr &&
        refuse_feed_use(command, step_.table, FeedCaller::kNested, reply)) {
      return;
    }
    const KeyRef first(command.args.empty() ? ByteView() : command.args[0]);
    if (is_write(command.op)) {
      return write(command, {*step_.target, step_.max_value_bytes, step_.now, step_.version, reply,
                             first, step_.scripts});
    }
    const ReadStep read_step{step_.table, step_.now, reply, step_.scripts, true};
    walks(command) ? read_sorted_keys(command, read_step) : void(read(command, read_step));
  }

  void tell_time(ReplyWriter& reply) {
    if (!moment_) {
      const auto now_us = 1000 * step_.now.value();
      moment_ = step_.target != nullptr ? step_.scripts.next_moment(now_us) : now_us;
    }
    constexpr std::int64_t kSecond = 1'000'000;
    reply.array(2);
    reply.bulk(std::to_string(*moment_ / kSecond));
    reply.bulk(std::to_string(*moment_ % kSecond));
  }

  const CallStep& step_;
  bool writes_;
  std::int64_t rights_bytes_;
  Prng chance_;
  Translate translate_;
  std::optional<std::int64_t> moment_;  // the same as long as the script runs
};

// The text, and of a library the function that is meant.
void run_text(const CallStep& step, ByteView id, ByteView text,
              const script::Function* function = nullptr) {
  const auto keys = parse_integer(step.arg(1));
  if (!keys) {
    return function == nullptr ? refuse(step, ErrorCode::kNotInteger)
                               : refuse(step, "Bad number of keys provided");
  }
  if (*keys < 0) {
    return refuse(step, "Number of keys can't be negative");
  }
  const std::span<const ByteView> args(step.command.args.data() + 2, given_args(step.command) - 2);
  if (static_cast<std::uint64_t>(*keys) > args.size()) {
    return refuse(step, "Number of keys can't be greater than number of args");
  }
  const auto count = static_cast<std::size_t>(*keys);
  std::optional<Undo> undo;
  if (step.target != nullptr) {
    undo.emplace(*step.target);
  }
  Bytes answer;
  ReplyRecorder recorder(answer);
  const bool writes = function == nullptr || !function->has("no-writes");
  Caller caller(step, step.target != nullptr && writes);
  auto outcome = script::v5::run({id, text, function == nullptr ? ByteView() : function->name,
                                  args.first(count), args.subspan(count), step.chance().next()},
                                 caller, recorder);
  step.scripts.steps += static_cast<std::uint64_t>(outcome.steps);
  // Redis keeps what a script did before its error. Here an error says that nothing was done.
  if (undo && outcome.end != script::v5::End::kAnswered) {
    undo->roll_back();
  }
  switch (outcome.end) {
    case script::v5::End::kAnswered:
      return replay_own(answer, step.reply);
    case script::v5::End::kFailed:
    case script::v5::End::kOverdrawn:
      return step.reply.error({ErrorCode::kScript, std::move(outcome.error)});
    case script::v5::End::kInterrupted:
      CHECK(!undo || step.scripts.missing != nullptr, "it was tried before");
      return step.reply.error({ErrorCode::kTimeout, "a value that it needs is on the disk alone"});
  }
}

void run_known(const CallStep& step) {
  const auto text = step.scripts.find(step.arg(0));
  text == nullptr ? refuse(step, ErrorCode::kNoScript) : run_text(step, lower(step.arg(0)), *text);
}

void run_function(const CallStep& step) {
  const auto* const library = step.scripts.find_function(step.arg(0));
  if (library == nullptr) {
    return refuse(step, "Function not found");
  }
  const auto& functions = library->content.functions;
  const auto function =
      std::find_if(functions.begin(), functions.end(),
                   [&](const script::Function& one) { return one.name == step.arg(0); });
  if (step.target == nullptr && !function->has("no-writes")) {
    return refuse(step, "Can not execute a script with write flag using *_ro command.");
  }
  run_text(step, library->id, *library->text, &*function);
}

// Keeps a text under its SHA-1, which it gives; an error: it is no script.
Result<Bytes> learn(ByteView text, Scripts& scripts, Version version) {
  auto id = sha1_hex(text);
  if (scripts.find(id) == nullptr) {
    if (auto error = script::v5::check(id, text); !error.empty()) {
      return std::unexpected(Error{ErrorCode::kScript, std::move(error)});
    }
    scripts.keep(id, text, version);
  }
  return id;
}

}  // namespace

namespace calls {

void eval(const CallStep& step) {
  const auto id = learn(step.arg(0), step.scripts, step.version);
  id ? run_text(step, *id, step.arg(0)) : step.reply.error(id.error());
}
void evalsha(const CallStep& step) { run_known(step); }
void eval_ro(const CallStep& step) { run_text(step, sha1_hex(step.arg(0)), step.arg(0)); }
void evalsha_ro(const CallStep& step) { run_known(step); }
void fcall(const CallStep& step) { run_function(step); }
void fcall_ro(const CallStep& step) { run_function(step); }

}  // namespace calls

void load_script(ByteView text, const WriteStep& step) {
  const auto name = learn(text, step.scripts, step.version);
  name ? step.reply.bulk(*name) : step.reply.error(name.error());
}

}  // namespace kvorum::kv
