#include "node/dispatch/client_commands.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "access/users.h"
#include "base/ascii.h"
#include "base/shown_text.h"
#include "commands/commands.h"
#include "kv/base/number.h"
#include "node/base/options.h"
#include "node/dispatch/client_filter.h"

namespace kvorum::node {
namespace {

void reset_settings(Session& session) {
  static_cast<void>(set_client_name(session, session.name, {}));  // it only frees memory
  session.account->evict_last = false;
  session.keyspace = KeyspaceId();
  session.read_level.reset();
  session.write_level.reset();
  session.protocol = 2;
  session.audit_number = 0;
  session.client.replies_off = session.client.no_touch = session.client.monitors = false;
  session.client.reads_replicas = session.client.import_source = false;
}

constexpr ByteView kClientWords[] = {
    "GETNAME",  "HELP",     "ID",      "INFO",    "LIST",     "SETNAME",      "SETINFO",
    "NO-EVICT", "NO-TOUCH", "KILL",    "UNBLOCK", "TRACKING", "TRACKINGINFO", "CACHING",
    "GETREDIR", "PAUSE",    "UNPAUSE", "REPLY",   "CAPA",     "IMPORT-SOURCE"};
constexpr ByteView kClientHelp[] = {
    "CLIENT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "GETNAME",
    "    Return the name of the current connection.",
    "ID",
    "    Return the ID of the current connection.",
    "INFO",
    "    Return information about the current client connection.",
    "KILL <ip:port>",
    "    Close the connection from that address.",
    "KILL <filter> <value> [<filter> <value> ...]",
    "    Close all matching connections of this node, except this one unless SKIPME is NO.",
    "    Filters: SKIPME (YES|NO), MAXAGE and IDLE (at least so many seconds), and, also with NOT-",
    "    before them, ID, TYPE, ADDR, LADDR, IP, USER, NAME, LIB-NAME, LIB-VER, DB, FLAGS, CAPA.",
    "LIST [<filter> <value> ...]",
    "    Return information about the matching client connections of this node.",
    "CAPA <capability> [<capability> ...]",
    "    Declare what the client supports. Only the filter CAPA uses it.",
    "MAINT_NOTIFICATIONS (ON|OFF) [MOVING-ENDPOINT-TYPE <type>]",
    "    Receive a MOVING push message before this node stops. Unless the type is NONE, that",
    "    needs the setting maint_notifications.",
    "SETNAME <name>",
    "    Assign a name to the current connection.",
    "TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN|OPTOUT] [NOLOOP]",
    "    Send invalidations for client-side caching.",
    "CACHING (YES|NO)",
    "    Choose whether the next command is tracked, in OPTIN or OPTOUT mode.",
    "TRACKINGINFO|GETREDIR",
    "    Return this connection's tracking options, or the target of its REDIRECT.",
    "PAUSE <milliseconds> [WRITE|ALL]",
    "    Delay the commands of this node's clients.",
    "UNPAUSE",
    "    End a pause.",
    "REPLY (ON|OFF|SKIP)",
    "    Enable or disable replies, or skip that of the next command.",
    "SETINFO (LIB-NAME|LIB-VER) <value>",
    "    Set the client library's name or version for CLIENT LIST.",
    "NO-TOUCH (ON|OFF)",
    "    Keep this connection's reads from counting for LRU and LFU eviction.",
    "IMPORT-SOURCE (ON|OFF)",
    "    Let this connection use databases that an unfinished import has closed.",
    "NO-EVICT (ON|OFF)",
    "    At the maxmemory-clients limit, disconnect other clients first.",
    "UNBLOCK <client-id> [TIMEOUT|ERROR]",
    "    Unblock a client of this node that waits in a blocking command.",
};

void set_library_info(Session& session, ByteView option, ByteView value, ReplyWriter& reply) {
  const bool is_name = same_word(option, "LIB-NAME");
  const auto shown = printable(option.substr(0, kShownWord));
  if (!is_name && !same_word(option, "LIB-VER")) {
    return refuse(reply, fmt::format("Unrecognized option '{}'", shown));
  }
  if (!check_client_name(value)) {
    return refuse(reply,
                  fmt::format("{} cannot contain spaces, newlines or special characters.", shown));
  }
  auto& field = is_name ? session.client.library_name : session.client.library_version;
  const auto set = set_client_name(session, field, value);
  set ? reply.status("OK") : reply.error(set.error());
}

// Unknown capabilities are ignored, so that newer clients can connect.
void set_capabilities(Session& session, Args names, ReplyWriter& reply) {
  session.client.follows_redirects |=
      std::ranges::any_of(names, [](ByteView name) { return same_word(name, "REDIRECT"); });
  reply.status("OK");
}

void set_reply_mode(Session& session, ByteView mode, Connections& connections, ReplyWriter& reply) {
  constexpr std::uint64_t kAllReplies = INT64_MAX;
  auto& off = session.client.replies_off;
  if (same_word(mode, "ON") || same_word(mode, "OFF")) {
    off = same_word(mode, "OFF");
    connections.mute(session.id, off ? kAllReplies : 0);
  } else if (!same_word(mode, "SKIP")) {
    return reply.error({ErrorCode::kSyntax, {}});
  } else if (!off) {
    connections.mute(session.id, 2);  // its own, and the next
  }
  reply.status("OK");
}

}  // namespace

void ClientCommands::bind(Handlers& handlers) {
  handlers.on_reply(Handler::kClient, std::bind_front(&ClientCommands::client, this));
  handlers.on_reply(Handler::kReset, std::bind_front(&ClientCommands::reset, this));
}

void ClientCommands::reset(Session& session, Args, ReplyWriter& reply) {
  reset_settings(session);
  session.transaction.forget_watched();
  logins_.reset(session);
  sessions_.connections().set_protocol(session.id, 2);
  sessions_.connections().mute(session.id, 0);
  reply.status("RESET");
}

void ClientCommands::client(Session& session, Args args, ReplyWriter& reply) {
  const auto word = upper(args[1]);
  const auto count = args.size();
  if (word == "ID" && count == 2) {
    return reply.integer(static_cast<std::int64_t>(session.id.value()));
  }
  if (word == "GETNAME" && count == 2) {
    return session.name.empty() ? reply.nil() : reply.bulk(session.name);
  }
  if (word == "SETNAME" && count == 3) {
    const auto set = check_client_name(args[2]).and_then(
        [&] { return set_client_name(session, session.name, args[2]); });
    return set ? reply.status("OK") : reply.error(set.error());
  }
  if (word == "SETINFO" && count == 4) {
    return set_library_info(session, args[2], args[3], reply);
  }
  if (word == "CAPA" && count > 2) {
    return set_capabilities(session, args.subspan(2), reply);
  }
  if (word == "REPLY" && count == 3) {
    return set_reply_mode(session, args[2], sessions_.connections(), reply);
  }
  if (word == "PAUSE" && (count == 3 || count == 4)) {
    return pause_.begin(args.subspan(2), reply);
  }
  if (word == "UNPAUSE" && count == 2) {
    pause_.end();
    return reply.status("OK");
  }
  if (word == "INFO" && count == 2) {
    return reply.bulk(client_line(session, sessions_.connections(), runtime_.now().mono) + '\n');
  }
  if (word == "MAINT_NOTIFICATIONS") {
    return maintenance_(session, args, reply);
  }
  if (word == "LIST") {
    return list(session, args.subspan(2), reply);
  }
  if (word == "KILL" && count > 2) {
    return kill(session, args.subspan(2), reply);
  }
  if (word == "UNBLOCK" && (count == 3 || count == 4)) {
    return unblock(session, args.subspan(2), reply);
  }
  if ((word == "NO-EVICT" || word == "NO-TOUCH" || word == "IMPORT-SOURCE") && count == 3) {
    const auto on = upper(args[2]);
    if (on == "ON" || on == "OFF") {
      (word == "NO-TOUCH"        ? session.client.no_touch
       : word == "IMPORT-SOURCE" ? session.client.import_source
                                 : session.account->evict_last) = on == "ON";
    }
    return on == "ON" || on == "OFF" ? reply.status("OK") : reply.error({ErrorCode::kSyntax, {}});
  }
  if (word == "HELP" && count == 2) {
    reply.array(std::size(kClientHelp));
    for (const auto line : kClientHelp) {
      reply.status(line);
    }
    return;
  }
  const bool known =
      std::find(std::begin(kClientWords), std::end(kClientWords), word) != std::end(kClientWords);
  refuse(reply, known ? "wrong number of arguments for 'client|" + lower(word) + "' command"
                      : "unknown subcommand '" + std::string(args[1]) + "'. Try CLIENT HELP.");
}

bool ClientCommands::reaches(const PermittedDatabases& permitted, const Session& target) const {
  return permitted.contains_connection(
      target.login.user, target.door == Door::kSentinel ? nullptr : keyspaces_.of(target));
}

void ClientCommands::unblock(const Session& session, Args args, ReplyWriter& reply) const {
  std::optional<Error> error;
  if (args.size() > 1 && same_word(args[1], "ERROR")) {
    error = Error{ErrorCode::kUnblocked, {}};
  } else if (args.size() > 1 && !same_word(args[1], "TIMEOUT")) {
    return refuse(reply, "CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  }
  const auto id = kv::parse_integer(args[0]);
  if (!id) {
    return reply.error({ErrorCode::kNotInteger, {}});
  }
  auto* target = sessions_.find(ConnId(static_cast<ConnId::rep>(*id)));
  const bool unblocked = target != nullptr &&
                         reaches({session.login.user, "CLIENT", "UNBLOCK"}, *target) &&
                         !target->queue.empty() && target->queue.front().request->unblock(error);
  reply.integer(unblocked ? 1 : 0);
}

void ClientCommands::list(const Session& session, Args args, ReplyWriter& reply) const {
  const auto filter = ClientFilter::parse(args, ClientFilter::Use::kList, users_.current());
  if (!filter) {
    return reply.error(filter.error());
  }
  const PermittedDatabases permitted(session.login.user, "CLIENT", "LIST");
  std::map<ConnId, std::string> lines;
  for (const auto& [id, one] : sessions_) {
    if (reaches(permitted, *one) &&
        filter->matches(*one, session, sessions_.connections(), runtime_.now().mono)) {
      lines[id] = client_line(*one, sessions_.connections(), runtime_.now().mono) + '\n';
    }
  }
  std::string text;
  for (const auto& [id, line] : lines) {
    text += line;
  }
  reply.bulk(text);
}

void ClientCommands::kill(const Session& session, Args args, ReplyWriter& reply) {
  const bool old = args.size() == 1;
  const ByteView address[] = {"ADDR", args[0], "SKIPME", "NO"};
  const auto victims = ClientFilter::parse(old ? std::span<const ByteView>(address) : args,
                                           ClientFilter::Use::kKill, users_.current());
  if (!victims) {
    return reply.error(victims.error());
  }
  const PermittedDatabases permitted(session.login.user, "CLIENT", "KILL");
  std::vector<ConnId> ended;
  for (const auto& [id, one] : sessions_) {
    if (reaches(permitted, *one) &&
        victims->matches(*one, session, sessions_.connections(), runtime_.now().mono)) {
      ended.push_back(id);
    }
  }
  if (old && ended.empty()) {
    return refuse(reply, "No such client");
  }
  old ? reply.status("OK") : reply.integer(static_cast<std::int64_t>(ended.size()));
  for (const auto id : ended) {
    id == session.id ? sessions_.connections().close_after_replies(id)
                     : sessions_.connections().cut(id);
  }
}

}  // namespace kvorum::node
