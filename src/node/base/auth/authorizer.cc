#include "node/base/auth/authorizer.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "access/users.h"
#include "base/ascii.h"
#include "base/shown_text.h"
#include "commands/command_table.h"
#include "node/base/auth/implicit_user.h"
#include "node/base/auth/users_change.h"
#include "node/base/options.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

ByteView denied_object(Denial::Reason reason) {
  return reason == Denial::Reason::kKey        ? "key"
         : reason == Denial::Reason::kChannel  ? "channel"
         : reason == Denial::Reason::kDatabase ? "database"
                                               : "command";
}

// Any user may ask for its own permissions, and leave a session that another user has begun.
bool needs_no_permission(Handler handler, Args args) {
  return (handler == Handler::kInfo && asks_for_permissions(args)) ||
         (handler == Handler::kKvSession && args.size() == 2 && same_word(args[1], "NEW"));
}

}  // namespace

Result<void> Authorizer::authorize(Session& session, const Parsed& parsed, Args args) {
  if (!needs_check(session, parsed) || needs_no_login(parsed.handler)) {
    return {};
  }
  if (session.login.user == nullptr) {
    return std::unexpected(refuse_anonymous(session));
  }
  // Founders that start with --peers read each other's member list and settings.
  const bool asks_founder = parsed.handler == Handler::kKvMembers && args.size() == 2 &&
                            !same_word(args[1], "CANCEL") && !deps_.metadata.is_formed();
  // The users are unknown until the bootstrap, so only handlers with kNodeLocal can run before it.
  if (!deps_.users.directory().is_known() && !is_node_local(parsed.handler) && !asks_founder) {
    return std::unexpected(deps_.metadata.is_formed() && deps_.health.diagnosis().empty()
                               ? users_unknown()
                               : deps_.health.not_formed());
  }
  const auto denial = denial_for(*session.login.user, session.keyspace, parsed, args);
  if (denial.reason == Denial::Reason::kNone) {
    return {};
  }
  if (denial.reason == Denial::Reason::kDatabase && parsed.command.op == Op::kFlush &&
      parsed.command.number != 0 && session.door == Door::kCluster) {
    const ByteView flush[] = {"FLUSHDB"};  // the port has one database
    return authorize(session, *parse(flush, {}), flush);
  }
  return deny(session, denial);
}

Result<void> Authorizer::authorize(const Session& session, const access::ClusterCommand& command) {
  if (command.use == access::ClusterCommand::Use::kKeys && !deps_.users.directory().is_known()) {
    return std::unexpected(users_unknown());
  }
  const auto denial = denial_for(*session.login.user, command);
  return denial.reason == Denial::Reason::kNone ? Result<void>() : deny(session, denial);
}

Error Authorizer::refuse_anonymous(Session& session) const {
  const auto& users = deps_.users.current();
  const auto& options = deps_.runtime.options();
  if (const auto* const user = implicit_user(session.door, users, options);
      user != nullptr && session.login.crowded) {
    session.ends = true;
    return deps_.quotas.too_many_connections(*user);
  }
  return takes_passwords(session.door) || deps_.users.directory().is_known()
             ? no_implicit_user(session.door, users, options)
             : users_unknown();
}

Result<void> Authorizer::deny(const Session& session, const Denial& denial) {
  const auto object = printable(denial.object.substr(0, kShownWord));
  log_denial(session, denial.reason, session.transaction.is_open() ? "multi" : "toplevel", object);
  return std::unexpected(denial_error(denial, session.login.user->name));
}

Result<void> Authorizer::authorize_hosted(const Session& lane, const Parsed& parsed,
                                          Args args) const {
  const auto* const user = deps_.users.current().find(lane.hosted->user());
  if (!deps_.users.directory().is_known()) {
    return std::unexpected(users_unknown());
  }
  if (user == nullptr || !user->on) {
    return fail(ErrorCode::kNoAuth);
  }
  const auto denial = denial_for(*user, lane.keyspace, parsed, args);
  return denial.reason == Denial::Reason::kNone ? Result<void>()
                                                : std::unexpected(denial_error(denial, user->name));
}

Denial Authorizer::denial_for(const access::User& user, KeyspaceId keyspace, const Parsed& parsed,
                              Args args) const {
  if (needs_no_permission(parsed.handler, args)) {
    return {};
  }
  if (parsed.handler == Handler::kKvMembers && args.size() == 2) {
    if (const auto* const discovery = access::find_cluster_command(args)) {
      return denial_for(user, *discovery);
    }
    if (same_word(args[1], "PASSWORDS")) {  // it reveals hashes
      static constexpr std::array<ByteView, 2> kList = {"ACL", "LIST"};
      if (auto denial = judge(user, *parse(kList, {}), kList, selection(keyspace));
          denial.reason != Denial::Reason::kNone) {
        return denial;
      }
    }
  }
  return judge(user, parsed, args, selection(keyspace));
}

Denial Authorizer::denial_for(const access::User& user,
                              const access::ClusterCommand& command) const {
  if (!may_run(user, command)) {
    return {Denial::Reason::kCommand, command.name};
  }
  const auto main = selection(KeyspaceId()).database();
  const auto allows = [&](const access::Selector& selector) {
    return grants(selector, command) && selector.databases.contains(main);
  };
  return command.use != access::ClusterCommand::Use::kKeys ||
                 std::ranges::any_of(user.selectors, allows)
             ? Denial()
             : Denial{Denial::Reason::kDatabase, main.name};
}

bool Authorizer::may_read(const Session& session, ByteView key) const {
  const auto* const user = session.login.user;
  const auto database = selection(session.keyspace).database();
  const auto allows = [&](const access::Selector& selector) {
    return selector.databases.contains(database) && selector.may_use(key, access::kReads);
  };
  return session.login.may_do_all ||
         (user != nullptr && std::ranges::any_of(user->selectors, allows));
}

void Authorizer::audit(const Session& session, Handler handler, Args args) {
  const bool told =
      handler == Handler::kData || is_users_change(handler, args) || handler == Handler::kKvLead ||
      handler == Handler::kKvRepair || handler == Handler::kSync || handler == Handler::kMonitor ||
      ((handler == Handler::kKvMembers || handler == Handler::kKvRecover) && args.size() > 2 &&
       !same_word(args[1], "CANSTOP")) ||
      (handler == Handler::kKvMembers && args.size() == 2 && same_word(args[1], "PASSWORDS")) ||
      (handler == Handler::kKvPolicy && args.size() > 3) ||
      ((handler == Handler::kKvBackup || handler == Handler::kKvAudit) &&
       same_word(args[1], "START")) ||
      (handler == Handler::kKvBackup && same_word(args[1], "FORGET")) ||
      ((handler == Handler::kKvKeyspace || handler == Handler::kKvFault) && args.size() > 2 &&
       !same_word(args[1], "DESCRIBE") && !same_word(args[1], "LIST"));
  if (!told) {
    return;
  }
  const bool has_options = handler == Handler::kKvPolicy ||
                           (handler == Handler::kKvKeyspace &&
                            (same_word(args[1], "ALTER") || same_word(args[1], "SPLIT")));
  // With its seed, an audit could be taken over.
  const std::size_t shown = has_options ? 7 : handler == Handler::kKvAudit ? 2 : 3;
  std::string words;
  for (const auto word : args.first(std::min(args.size(), shown))) {
    // A password rule takes the place of the user name if the client forgot that.
    const bool secret = handler == Handler::kAcl && word.find_first_of("><#!") != ByteView::npos;
    words += ' ' + printable(secret ? kRedacted : word.substr(0, kShownWord));
  }
  deps_.runtime.log(LogLevel::kInfo,
                    fmt::format("audit: {} from {}:{}", printable(session.login.user->name),
                                session.address, words));
}

kv::MakeTranslate Authorizer::script_translator() {
  return [this](ByteView rights, std::size_t max_value_bytes) {
    return script_commands(rights, max_value_bytes, refused_);
  };
}

void Authorizer::log_refused(const Session& caller) {
  if (caller.hosted != nullptr) {
    return caller.hosted->on_script_denials(take_script_denials());
  }
  for (auto& [reason, object] : refused_) {
    const auto& session = caller.lane != nullptr ? caller.lane->connection() : caller;
    if (session.login.user == nullptr) {
      break;
    }
    if (reason == Denial::Reason::kNone) {  // kv::kFlushNote
      const ByteView words[] = {"FLUSHDB", "(script)"};
      audit(session, Handler::kData, words);
    } else {
      log_denial(session, reason, "lua", std::move(object));
    }
  }
  clear_script_denials();
}

Bytes Authorizer::take_script_denials() {
  Bytes taken;
  for (const auto& [reason, object] : refused_) {
    put_fixed(taken, static_cast<std::uint8_t>(reason));
    put_bytes(taken, object);
  }
  clear_script_denials();
  return taken;
}

void Authorizer::log_script_denials(const Session& session, ByteView taken) {
  clear_script_denials();
  for (Reader reader(taken); reader.ok() && !reader.done();) {
    refused_.push_back(
        {static_cast<Denial::Reason>(reader.fixed<std::uint8_t>()), Bytes(reader.bytes())});
  }
  log_script_denials(session);
}

void Authorizer::log_denial(const Session& session, Denial::Reason reason, ByteView context,
                            std::string object) {
  deps_.denials.add({denied_object(reason), context, std::move(object), session.login.user->name,
                     client_line(session, deps_.sessions.connections(), deps_.runtime.now().mono),
                     1, deps_.runtime.now().mono, deps_.runtime.now().mono});
}

}  // namespace kvorum::node
