#include "node/dispatch/command_builder.h"

#include <algorithm>
#include <cstdint>

#include "base/ascii.h"
#include "kv/legacy/version5.h"
#include "kv/legacy/version6.h"
#include "kv/rdb/limits.h"
#include "kv/rdb/restore_flags.h"
#include "model/calls.h"
#include "model/copy_options.h"
#include "model/keys.h"
#include "node/auth/script_caller.h"
#include "node/version.h"

namespace kvorum::node {
namespace {

constexpr std::uint32_t kVersion7Since = 7;  // cluster version

// Since which version of the cluster its nodes know the command.
std::uint32_t known_since(const Command& command) {
  if (kv::legacy::has_version7_option(command)) {
    return kVersion7Since;
  }
  if (kv::legacy::has_version6_option(command)) {
    return kFirstNamedVersion;
  }
  return command.op == Op::kSet && tag_of(command) != 0 ? kTagsSince : cmd::spec_of(command).since;
}

bool claims_entries(const Command& command) {
  const auto call = static_cast<Call>(command.number);
  return command.op == Op::kCall && (call == Call::xclaim || call == Call::xautoclaim);
}

}  // namespace

Result<Parsed> CommandBuilder::parse_checked(Session& session, const NamedArgs& named) {
  const auto& options = runtime_.options().kv;
  const auto payload_bytes =
      version_.allows(kEvaluationSince) ? kv::max_payload_bytes(options.command_memory_bytes) : 0;
  auto parsed = parse(named, {.value_bytes = value_limit_.bytes(), .payload_bytes = payload_bytes});
  if (parsed) {
    if (auto checked = check(session, named.args, *parsed); !checked) {
      parsed = tl::unexpected(std::move(checked.error()));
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
  if (!version_.allows(kNewestVersion) && !version_.allows(known_since(command))) {
    return fail(ErrorCode::kRefused,
                "this command is not available until all nodes run this version");
  }
  drop_current_database(
      command, [&](ByteView database) { return keyspaces_.is_selected(session, database); });
  if (command.op == Op::kCall && version_.allows(kLargeSince)) {
    command.flags |= kMayBeLarge;
  }
  if (command.op == Op::kCall && static_cast<Call>(command.number) == Call::restore &&
      version_.allows(kv::kOptionalChecksumSince)) {
    command.flags |= kv::kOptionalChecksum;
    kv::mark_sparse_restore(command, version_.current());
  }
  if (version_.allows(kEvaluationSince)) {
    mark_version6(command);
    limit(command);
  }
  return {};
}

void CommandBuilder::limit(Command& command) const {
  if (version_.allows(kEvaluationSince)) {
    limit_memory(command, runtime_.options().kv.command_memory_bytes);
  }
  if (value_limit_.is_raised()) {
    raise_value_limit(command, value_limit_.bytes());
    limit_memory(command, std::max(runtime_.options().kv.command_memory_bytes,
                                   kv::kMinCommandValues * value_limit_.bytes()));
  }
  if (version_.allows(kVersion7Since)) {
    mark_version7(command);
  }
}

void CommandBuilder::complete(Session& session, Command& command, Request* routed) {
  auto& login = session.login;
  const bool channels = version_.allows(kPubSubSince);
  if (is_script(command) &&
      (!login.may_do_all || (channels && !login.user->selectors.front().may_use_all_channels()))) {
    if (login.rights.empty() || login.rights_version != version_.current() ||
        login.user->has_database_rules()) {
      login.rights_version = version_.current();
      login.rights =
          encode_rights(*login.user, authorizer_.selection(session.keyspace).database()) +
          encode_newer_rights(*login.user, login.rights_version);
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
    // Only the state machine knows whether the key is a feed, and it may have one before this node
    // has learned of kFeedsSince. Older programs ignore the flag.
    command.flags |= kWriteOnly;
  }
}

}  // namespace kvorum::node
