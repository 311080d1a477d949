#include "node/base/auth/users_change.h"

#include <fmt/format.h>

#include <span>

#include "access/rules.h"
#include "base/ascii.h"
#include "commands/rights.h"
#include "model/levels/level.h"
#include "node/base/auth/protected_mode.h"
#include "node/base/version.h"

namespace kvorum::node {

bool is_users_change(Handler handler, Args args) {
  return handler == Handler::kAcl && args.size() > 2 &&
         (same_word(args[1], "SETUSER") || same_word(args[1], "DELUSER"));
}

Result<void> UsersChange::start(Session& session, const Command&) {
  const auto users = next_users();
  if (!users) {
    return std::unexpected(users.error());
  }
  // Refused, if the row is no longer what this node knows.
  const auto old = encode(users_.directory().applied());
  const auto next = encode(*users);
  Command command;
  command.op = Op::kCas;
  command.flags = users_.directory().applied().version == 0 ? kExpectAbsent : 0;
  command.args = {kUsersRowKey, old, next};
  propose(session, command, users->version);
  return {};
}

void UsersChange::reply(Session& session) {
  const auto words = unpack(words_);
  const bool deletes = same_word(words[1], "DELUSER");
  session.receipt = Receipt{};
  auto& reply = deps_.sessions.reply(session);
  if (const auto nodes = unconfirmed(session); !nodes.empty()) {
    session.receipt.outcome = Outcome::kUnknown;
    return reply.error({ErrorCode::kUnknown,
                        fmt::format("the change is committed, but these nodes have not confirmed "
                                    "it, and use the old users until they receive it: {}",
                                    nodes)});
  }
  deletes ? reply.integer(deleted_) : reply.status("OK");
}

std::optional<Error> UsersChange::cancel(Session& session) {
  if (has_written(kUsersRowKey, proposed()) && !is_durable()) {
    deps_.queries.take(session.id);
    return Error{ErrorCode::kUnknown,
                 "the change is committed, but this node has not stored it yet"};
  }
  return MetadataChange::cancel(session);
}

Result<access::Users> UsersChange::next_users() {
  const auto words = unpack(words_);
  const auto args = std::span(words).subspan(2);
  auto users = users_.directory().applied();
  ++users.version;
  deleted_ = 0;
  if (same_word(words[1], "DELUSER")) {
    for (const auto name : args) {
      if (name == access::kDefaultUser) {
        return fail(ErrorCode::kGeneric, "The 'default' user cannot be removed");
      }
      deleted_ += static_cast<std::int64_t>(users.all.erase(Bytes(name)));
    }
  } else {
    if (const auto fits = access::check_user_name(args[0]); !fits) {
      return std::unexpected(fits.error());
    }
    auto& user = users.all[Bytes(args[0])];
    user.name = args[0];
    if (const auto applied = access::apply(catalog(), args.subspan(1), user); !applied) {
      return std::unexpected(applied.error());
    }
  }
  if (args[0] == access::kDefaultUser &&
      !protects(*users.find(args[0]), deps_.runtime.options().password_needs)) {
    return fail(ErrorCode::kRefused,
                "other machines can reach this node, so the user 'default' must keep a password, "
                "which also protects the peer port; to allow none, start all nodes with "
                "KVORUM_PROTECTED_MODE=false");
  }
  if (encode(users).size() > access::Users::kMostBytes) {
    return fail(ErrorCode::kTooLong,
                "the definitions of all users would exceed the limit of {} bytes",
                access::Users::kMostBytes);
  }
  return users;
}

std::string UsersChange::unconfirmed(const Session& session) {
  auto nodes = deps_.membership.nodes();
  std::erase(nodes, deps_.runtime.self());
  for (const auto& asked : deps_.queries.take(session.id)) {
    if (!asked.answer->refused) {
      std::erase(nodes, asked.query.to);
    }
  }
  return encode(nodes);
}

}  // namespace kvorum::node
