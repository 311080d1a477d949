#include "node/commands/prefixes.h"

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/parse.h"
#include "dynamo/client_context.h"

namespace kvorum::node {
namespace {

// Words before a command that take a word of their own.
constexpr ByteView kWrappers[] = {"KV.AT", "KV.CONTEXT", "KV.IF"};

// What `wrapper`, one of them, says about the command behind it.
Result<void> wrap(ByteView wrapper, ByteView word, Wrappers& around) {
  if (wrapper == "KV.AT") {
    const auto level = parse_level(word);
    if (!level) {
      return tl::unexpected(level.error());
    }
    around.level = *level;
  } else if (wrapper == "KV.CONTEXT") {
    auto context = dynamo::parse_context(word);
    if (!context) {
      return tl::unexpected(context.error());
    }
    dynamo::remove_placeholder(*context);
    around.context = std::move(*context);
  } else {
    around.if_version = parse_number<std::uint64_t>(word);
    if (!around.if_version) {
      return fail(ErrorCode::kGeneric, "a version is a number, as a receipt has it");
    }
  }
  return {};
}

}  // namespace

Result<void> unwrap(std::span<const ByteView>& args, Wrappers& around) {
  while (args.size() > 1 && args[0].size() > 2 && args[0][2] == '.') {  // all begin with KV.
    if (same_word(args[0], "KV.RECEIPT")) {
      around.receipt = true;
      args = args.subspan(1);
      continue;
    }
    if (same_word(args[0], "KV.LISTING")) {
      if (!same_word(args[1], "SCAN")) {
        return fail(ErrorCode::kGeneric, "KV.LISTING goes with SCAN");
      }
      around.listing = true;
      args = args.subspan(1);
      break;
    }
    const auto* const wrapper =
        std::find_if(std::begin(kWrappers), std::end(kWrappers),
                     [&args](ByteView one) { return same_word(args[0], one); });
    if (wrapper == std::end(kWrappers)) {
      break;
    }
    if (args.size() < 3) {
      return fail(ErrorCode::kGeneric, "wrong number of arguments for '{}' command", *wrapper);
    }
    if (auto wrapped = wrap(*wrapper, args[1], around); !wrapped) {
      return wrapped;
    }
    args = args.subspan(2);
  }
  return {};
}

Result<void> condition(const Wrappers& around, Command& command) {
  if (!around.if_version) {
    return {};
  }
  if (command.op != Op::kSet && (command.op != Op::kDel || command.args.size() != 1)) {
    return fail(ErrorCode::kGeneric, "KV.IF goes with SET, or with DEL of one key");
  }
  command.flags |= kIfVersion;
  command.number2 = static_cast<std::int64_t>(*around.if_version);
  return {};
}

}  // namespace kvorum::node
