#include "node/dispatch/command_builder.h"

#include <algorithm>
#include <cstdint>

#include "base/ascii.h"
#include "kv/commands/dump/limits.h"
#include "kv/commands/dump/restore_flags.h"
#include "model/calls.h"
#include "model/copy_options.h"
#include "model/keys.h"
#include "node/base/auth/script_caller.h"

namespace kvorum::node {
namespace {

constexpr FeatureVersion kAllRdbVersionsSince(22);

bool claims_entries(const Command& command) {
  const auto call = static_cast<Call>(command.number);
  return command.op == Op::kCall && (call == Call::xclaim || call == Call::xautoclaim);
}

bool depends_on_feed_rules(const Command& command) {
  const auto call = static_cast<Call>(command.number);
  return claims_entries(command) ||
         (command.op == Op::kCall && (call == Call::xgroup || call == Call::xreadgroup));
}

}  // namespace

Result<Parsed> CommandBuilder::parse_checked(Session& session, const NamedArgs& named) {
  const auto& options = runtime_.options().kv;
  const auto payload_bytes = kv::max_payload_bytes(options.command_memory_bytes);
  auto parsed = parse(named, {.value_bytes = value_limit_.bytes(), .payload_bytes = payload_bytes});
  if (parsed) {
    if (auto checked = check(session, named.args, *parsed); !checked) {
      parsed = std::unexpected(std::move(checked.error()));
    }
  }
  return parsed;
}

const CommandSpec* CommandBuilder::parse_plain(const Session& session, Args args,
                                               Command& command) const {
  const bool is_get = args.size() == 2;
  const auto name = is_get || args.size() == 3 ? args[0] : ByteView();
  if (name.size() != 3 || lower(name[0]) != (is_get ? 'g' : 's') || lower(name[1]) != 'e' ||
      lower(name[2]) != 't' || !session.login.may_do_all || args[1].size() > Limits{}.key_bytes ||
      std::max(args[1].size(), args.back().size()) > value_limit_.bytes()) {
    return nullptr;
  }
  command.op = is_get ? Op::kGet : Op::kSet;
  command.args.push_back(args[1]);
  if (!is_get) {
    command.args.push_back(args[2]);
  }
  return is_get ? get_ : set_;
}

Result<void> CommandBuilder::check(Session& session, Args args, Parsed& parsed) {
  if (Authorizer::needs_check(session, parsed)) {
    if (auto allowed = authorizer_.authorize(session, parsed, args); !allowed) {
      return allowed;
    }
  }
  auto& command = parsed.command;
  if (command.op == Op::kFlush) {
    authorizer_.audit(session, Handler::kData, args);
  }
  if (version_.current() < kNewestVersion && version_.current() < cmd::spec_of(command).since) {
    return fail(ErrorCode::kRefused,
                "this command is not available until all nodes run this version");
  }
  drop_current_database(
      command, [&](ByteView database) { return keyspaces_.is_selected(session, database); });
  if (command.op == Op::kCall) {
    command.flags |= kMayBeLarge;
    if (depends_on_feed_rules(command)) {
      command.flags |= kFeedRules21;
    }
  }
  if (command.op == Op::kAsk && static_cast<Call>(command.number) == Call::object) {
    command.flags |= kChecksIdleTime;
  }
  const bool restores =
      command.op == Op::kCall && static_cast<Call>(command.number) == Call::restore;
  if ((restores || is_script(command)) && version_.allows(kAllRdbVersionsSince)) {
    command.flags |= kRestoresAllVersions;
  }
  if (restores) {
    command.flags |= kv::kOptionalChecksum;
    kv::mark_sparse_restore(command);
  }
  mark_version6(command);
  limit(command);
  return {};
}

void CommandBuilder::limit(Command& command) const {
  limit_memory(command, runtime_.options().kv.command_memory_bytes);
  if (value_limit_.is_raised()) {
    raise_value_limit(command, value_limit_.bytes());
    limit_memory(command, std::max(runtime_.options().kv.command_memory_bytes,
                                   kv::kMinCommandValues * value_limit_.bytes()));
  }
  mark_version7(command);
  constexpr FeatureVersion kCheckedOnceSince(22);
  if (command.op == Op::kExec && version_.allows(kCheckedOnceSince)) {
    command.flags |= kCheckedOnce;
  }
}

void CommandBuilder::complete(Session& session, Command& command, Request* routed) {
  auto& login = session.login;
  if (is_script(command) &&
      (!login.may_do_all || !login.user->selectors.front().may_use_all_channels())) {
    if (login.rights.empty() || login.user->has_database_rules()) {
      login.rights = encode_rights(*login.user, authorizer_.selection(session.keyspace).database());
    }
    command.flags |= kOfUser;
    command.args.push_back(session.login.rights);
  }
  if (command.op == Op::kRandomKey) {
    command.number = static_cast<std::int64_t>(runtime_.random().next());
  } else if (const auto* keyspace = finds_keys(command) ? keyspaces_.of(session) : nullptr) {
    command.number2 = reach_of(*keyspace, runtime_.random().next());
    if (is_script(command)) {
      scripts_.prepare(session, *keyspace, command, routed);
    }
  } else if (command.op == Op::kAsk && !cmd::spec_of(command).has(cmd::kFast)) {
    command.number2 = static_cast<std::int64_t>(runtime_.random().next());
  } else if (may_trim_stream(command)) {
    command.number2 = runtime_.options().kv.trim_batch_entries;
  } else if (!login.may_do_all && claims_entries(command) &&
             !authorizer_.may_read(session, command.args[0])) {
    // Only the state machine knows whether the key is a feed.
    command.flags |= kWriteOnly;
  }
}

}  // namespace kvorum::node
