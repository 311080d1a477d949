#include "commands/prefixes.h"

#include <utility>

#include "base/ascii.h"
#include "base/parse.h"
#include "dynamo/records/client_context.h"

namespace kvorum::node {
namespace {

// Adds what a wrapper and the argument behind its name say about the command.
Result<void> wrap(Handler wrapper, ByteView word, Wrappers& around) {
  if (wrapper == Handler::kKvReceipt) {
    around.receipt = true;
  } else if (wrapper == Handler::kKvAt) {
    const auto level = parse_level(word);
    if (!level) {
      return std::unexpected(level.error());
    }
    around.level = *level;
  } else if (wrapper == Handler::kKvContext) {
    auto context = dynamo::parse_client_context(word);
    if (!context) {
      return std::unexpected(context.error());
    }
    dynamo::remove_placeholder(context->versions);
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

void Invocation::resolve() const {
  auto& named = command_.emplace(args_);
  auto& around = wrappers_.emplace();
  while (named.spec != nullptr && named.spec->wrapped_at != 0 && named.args.size() > 1) {
    const auto [args, spec] = named;
    if (args.size() <= spec->wrapped_at) {
      if (around) {
        around = fail(ErrorCode::kGeneric, "wrong number of arguments for '{}' command",
                      upper(spec->name));
      }
      return;
    }
    if (auto added = around ? wrap(spec->handler, args[1], *around) : Result<void>(); !added) {
      around = std::unexpected(std::move(added.error()));
    }
    named = NamedArgs(args.subspan(spec->wrapped_at));
  }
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
