// Parses requests according to the command table.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/error.h"
#include "model/command.h"
#include "model/commands/table.h"
#include "model/keys.h"
#include "model/reply.h"

namespace kvorum::node {

using cmd::CommandSpec;
using cmd::Decode;
using cmd::Group;
using cmd::Handler;

struct Limits {
  std::size_t key_bytes = 65536;
  std::size_t value_bytes = std::size_t{16} << 20;
  std::size_t payload_bytes = 0;  // of RESTORE, if it may be larger than a value
};

struct Parsed {
  Handler handler = Handler::kData;
  Command command;  // kData: decoded, its args borrow the request's
  const CommandSpec* spec = nullptr;
};

// A command's arguments, with the row of its name in any case.
struct NamedArgs {
  explicit NamedArgs(std::span<const ByteView> its_args)
      : args(its_args), spec(args.empty() ? nullptr : cmd::find_command(args[0])) {}

  std::span<const ByteView> args;
  const CommandSpec* spec;  // null if there is no such command
};

// Looks the command up (any case), checks the arity, decodes and checks options. Error texts are
// Redis 7's: "unknown command 'foo', with args beginning with: ", "wrong number of arguments for
// 'get' command", "syntax error", "invalid expire time in 'set' command", ...  KV.DUMP, KV.SEARCH
// and KV.DIGEST are kData (Op::kDump, kSearch, kDigest).
Result<Parsed> parse(const NamedArgs& named, const Limits& limits);
inline Result<Parsed> parse(std::span<const ByteView> args, const Limits& limits) {
  return parse(NamedArgs(args), limits);
}
// Its first part: whether there is such a command, and with so many arguments.
Result<const CommandSpec*> look_up(const NamedArgs& named);
// The same between MULTI and EXEC, where Redis also checks the subcommand.
Result<const CommandSpec*> look_up_queued(const NamedArgs& named);
// The row of a subcommand without arguments that has a handler of its own, as MEMORY STATS has.
// Otherwise null. look_up() does not know these.
const CommandSpec* node_subcommand(std::span<const ByteView> args);

// What redis.call() in a script means by these words (kv::Translate); an error: it can't say that.
Result<Parsed> parse_in_script(std::span<const ByteView> args, std::size_t max_value_bytes);

// COMMAND, COMMAND COUNT, COMMAND DOCS [name...], COMMAND INFO [name...], COMMAND LIST, COMMAND
// GETKEYS ...: from the same table.
void reply_command(std::span<const ByteView> args, ReplyWriter& reply,
                   bool on_cluster_port = false);

}  // namespace kvorum::node
