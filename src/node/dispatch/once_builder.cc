#include "node/dispatch/once_builder.h"

#include <optional>
#include <utility>

#include "base/ascii.h"
#include "commands/commands.h"
#include "node/dispatch/router.h"

namespace kvorum::node {
namespace {

bool publishes(const Command& command) {
  return is_transaction(command.op)
             ? !each_command(command, [](const Command& one) { return !publishes(one); })
             : cmd::spec_of(command).has(cmd::kPubSub);
}

// Every replica stores the reply, so it cannot contain a node's count of subscribers.
void encode_uncounted(Command command, Bytes& out) {
  if (!publishes(command)) {
    return encode(command, out);
  }
  Bytes nested;
  if (is_transaction(command.op)) {
    each_command(command, [&](const Command& one) { return encode_uncounted(one, nested), true; });
    command.args[1] = nested;
  } else {
    command.flags |= kUncounted;
  }
  encode(command, out);
}

}  // namespace

Result<OnceNumbers> parse_once_numbers(Args args) {
  const auto colon = args[2].find(':');
  const auto id = parse_number<std::int64_t>(args[1]);
  const auto seq = parse_number<std::int64_t>(args[2].substr(0, colon));
  const auto mark = colon == ByteView::npos ? args[2] : args[2].substr(colon + 1);
  const auto answered = parse_number<std::int64_t>(mark);
  if (!id || !seq || !answered || *id <= 0 || *seq <= 0 || *answered < 0 || *answered > *seq) {
    return fail(ErrorCode::kGeneric,
                "KV.ONCE <client-id> <seq>[:<answered-below>] <command...>: the numbers start at "
                "1, and answered-below must not exceed seq");
  }
  return OnceNumbers{*id, *seq, mark};
}

void add_once_user(const Session& session, Command& command) {
  if (command.op == Op::kCloseClient) {
    command.number2 = 1;
  }
  command.op = command.op == Op::kOnce ? Op::kUserOnce : Op::kUserClient;
  command.args.push_back(session.login.user->name);
}

Result<Command> OnceBuilder::build(Session& session, Args args) {
  auto command = parse(session, args);
  if (command) {
    add_once_user(session, *command);
  }
  return command;
}

Result<Command> OnceBuilder::parse(Session& session, Args args) {
  Command command;
  if (args.size() >= 2 && same_word(args[1], "OPEN") && args.size() <= 3) {
    const auto id = args.size() == 3 ? parse_number<std::int64_t>(args[2])
                                     : std::optional<std::int64_t>(new_client_id());
    if (!id || *id <= 0) {
      return fail(ErrorCode::kGeneric, "the client id must be a number from 1 to 2^63 - 1");
    }
    command.op = Op::kOpenClient;
    command.number = *id;
    return command;
  }
  if (args.size() == 3 && same_word(args[1], "CLOSE")) {
    const auto id = parse_number<std::int64_t>(args[2]);
    if (!id || *id <= 0) {
      return fail(ErrorCode::kGeneric, "the client id must be a number from 1 to 2^63 - 1");
    }
    command.op = Op::kCloseClient;
    command.number = *id;
    return command;
  }
  if (args.size() < 4) {
    return fail(ErrorCode::kGeneric, "wrong number of arguments for 'kv.once' command");
  }
  const auto numbers = parse_once_numbers(args);
  if (!numbers) {
    return std::unexpected(numbers.error());
  }
  auto inner = builder_.parse_checked(session, NamedArgs(args.subspan(3)));
  if (inner && inner->handler == Handler::kExec) {
    auto transaction = transactions_.finish(session, true);
    inner = transaction ? Result<Parsed>(Parsed{Handler::kData, std::move(*transaction)})
                        : std::unexpected(transaction.error());
  }
  if (!inner) {
    return std::unexpected(inner.error());
  }
  if (inner->handler != Handler::kData || !is_write(inner->command.op) ||
      covers_everything(inner->command.op)) {
    return fail(ErrorCode::kGeneric, "KV.ONCE applies only to writes to keys of one partition");
  }
  builder_.complete(session, inner->command);
  inner_.clear();
  if (const auto bytes = request_bytes(inner->command); bytes > kLongTransactionBytes) {
    inner_.reserve(bytes + kTransactionSpareBytes);
  }
  encode_uncounted(inner->command, inner_);
  answered_ = numbers->answered_below;
  command.op = Op::kOnce;
  command.flags = inner->command.flags & kVersion7;
  command.number = numbers->client;
  command.number2 = numbers->seq;
  command.args = {inner_, answered_};
  return command;
}

void OnceBuilder::move_if_long(Command& once, Request& request) {
  if (inner_.size() > kLongTransactionBytes && once.args[0].data() == inner_.data()) {
    move_into_request(once, 0, std::exchange(inner_, {}), request);
  }
}

std::int64_t OnceBuilder::new_client_id() {
  return static_cast<std::int64_t>(runtime_.random().next() >> 11) | 1;
}

}  // namespace kvorum::node
