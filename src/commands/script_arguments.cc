#include "commands/script_arguments.h"

#include "base/ascii.h"
#include "base/shown_text.h"
#include "commands/subcommands.h"

namespace kvorum::node {
namespace {

using Words = std::span<const ByteView>;

bool is_flush_mode(Words options) {
  return options.empty() ||
         (options.size() == 1 && (same_word(options[0], "ASYNC") || same_word(options[0], "SYNC")));
}

// [REPLACE] text
Result<void> decode_function_load(Words options, Command& command) {
  for (const auto option : options.first(options.size() - 1)) {
    if (!same_word(option, "REPLACE")) {
      return fail(ErrorCode::kGeneric, "Unknown option given: {}", quoted_argument(option));
    }
    command.flags = kIfPresent;
  }
  command.op = Op::kLoadLibrary;
  command.args = {options.back()};
  return {};
}

// [LIBRARYNAME pattern] [WITHCODE]
Result<void> decode_function_list(Words options, Command& command) {
  command.op = Op::kLibraries;
  for (std::size_t i = 0; i < options.size(); ++i) {
    if (same_word(options[i], "WITHCODE")) {
      command.flags = kIfPresent;
    } else if (!same_word(options[i], "LIBRARYNAME")) {
      return fail(ErrorCode::kGeneric, "Unknown argument {}", quoted_argument(options[i]));
    } else if (++i == options.size()) {
      return fail(ErrorCode::kGeneric, "library name argument was not given");
    } else {
      command.args = {options[i]};
    }
  }
  return {};
}

// payload [APPEND|REPLACE|FLUSH]
Result<void> decode_function_restore(Words options, Command& command) {
  const auto word = options.size() > 1 ? upper(options[1]) : "APPEND";
  if (word != "APPEND" && word != "REPLACE" && word != "FLUSH") {
    return fail(ErrorCode::kGeneric,
                "Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
  }
  command.op = Op::kLoadLibrary;
  command.number = static_cast<std::int64_t>(word == "APPEND"    ? RestorePolicy::kAppend
                                             : word == "REPLACE" ? RestorePolicy::kReplace
                                                                 : RestorePolicy::kFlush);
  command.args = {options[0]};
  return {};
}

}  // namespace

Result<void> decode_function(std::span<const ByteView> args, Command& command) {
  constexpr SubcommandForm kForms[] = {{"LOAD", 3, kUnlimitedArguments},
                                       {"LIST", 2, kUnlimitedArguments},
                                       {"DELETE", 3, 3},
                                       {"FLUSH", 2, 3},
                                       {"DUMP", 2, 2},
                                       {"RESTORE", 3, 4},
                                       {"STATS", 2, 2},
                                       {"KILL", 2, 2},
                                       {"HELP", 2, 2}};
  return check_subcommand(args, kForms).and_then([&](ByteView word) -> Result<void> {
    const auto options = args.subspan(2);
    if (word == "LOAD") {
      return decode_function_load(options, command);
    }
    if (word == "LIST") {
      return decode_function_list(options, command);
    }
    if (word == "RESTORE") {
      return decode_function_restore(options, command);
    }
    if (word == "FLUSH" && !is_flush_mode(options)) {
      return fail(ErrorCode::kGeneric, "FUNCTION FLUSH only supports SYNC|ASYNC option");
    }
    if (word == "DELETE" || word == "FLUSH") {
      command.op = Op::kDropLibraries;
      command.args.assign(options.begin(), word == "DELETE" ? options.end() : options.begin());
    } else if (word == "DUMP" || word == "STATS") {
      command.op = Op::kLibraries;
      command.number =
          static_cast<std::int64_t>(word == "DUMP" ? LibraryReport::kDump : LibraryReport::kStats);
    } else if (word == "KILL") {
      command.op = Op::kKillScript;
      command.number = 1;  // its permissions may differ from those of SCRIPT KILL
    } else {
      return unknown_subcommand(args);  // the dispatcher answers HELP, but not in a transaction
    }
    return {};
  });
}

Result<void> decode_script(std::span<const ByteView> args, Command& command) {
  constexpr SubcommandForm kForms[] = {{"LOAD", 3, 3}, {"EXISTS", 3, kUnlimitedArguments},
                                       {"SHOW", 3, 3}, {"FLUSH", 2, kUnlimitedArguments},
                                       {"KILL", 2, 2}, {"HELP", 2, 2}};
  return check_subcommand(args, kForms).and_then([&](ByteView word) -> Result<void> {
    const auto options = args.subspan(2);
    if (word == "HELP") {
      return unknown_subcommand(args);
    }
    if (word == "FLUSH" && !is_flush_mode(options)) {
      return fail(ErrorCode::kGeneric, "SCRIPT FLUSH only support SYNC|ASYNC option");
    }
    if (word == "KILL" || word == "FLUSH") {
      command.op = word == "KILL" ? Op::kKillScript : Op::kForgetScripts;
    } else {
      command.op = word == "LOAD" ? Op::kLoadScript : Op::kKnowsScripts;
      command.flags |= word == "SHOW" ? kShowsText : 0;
      command.args.assign(options.begin(), options.end());
    }
    return {};
  });
}

}  // namespace kvorum::node
