#include "node/dispatch/command_monitor.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "base/ascii.h"
#include "commands/database_rights.h"
#include "node/base/cluster/report_sender.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxShownArgumentBytes = 4096;
constexpr std::size_t kMaxFeedLineBytes = std::size_t{1} << 20;
// In one tick. Further calls are dropped, so that a script cannot fill the links to other nodes.
constexpr std::size_t kMaxRelayedFeedBytes = std::size_t{512} << 10;
constexpr Duration kFeedRenewalInterval = 1s;

void append_quoted(std::string& line, ByteView text) {
  constexpr ByteView kSpecial = "\\\"\n\r\t\a\b";
  constexpr ByteView kEscapes = "\\\"nrtab";
  line += " \"";
  for (const char c : text.substr(0, kMaxShownArgumentBytes)) {
    if (const auto at = kSpecial.find(c); at != ByteView::npos) {
      line += {'\\', kEscapes[at]};
    } else if (c >= ' ' && c <= '~') {
      line += c;
    } else {
      line += fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
    }
  }
  if (text.size() > kMaxShownArgumentBytes) {
    line += fmt::format("... ({} more bytes)", text.size() - kMaxShownArgumentBytes);
  }
  line += '"';
}

// KV.ONCE refuses other commands, and their arguments may be passwords.
bool is_valid_once(Args args) {
  const auto [inner, spec] = Invocation(args).innermost();
  if (inner.size() == args.size()) {
    return args.size() > 1 && (same_word(args[1], "OPEN") || same_word(args[1], "CLOSE"));
  }
  return spec != nullptr && (spec->handler == Handler::kData || spec->handler == Handler::kExec);
}

// A Cluster client monitors each master, and would see their calls several times.
bool wants_remote_calls(const Session& monitor) { return monitor.door != Door::kCluster; }

}  // namespace

void CommandMonitor::subscribe(Session& session) {
  session.client.monitors = true;
  if (std::ranges::find(subscribers_, session.id) == subscribers_.end()) {
    subscribers_.push_back(session.id);
  }
  forget_ended();
  request_script_calls();
}

void CommandMonitor::publish_command(const Session& sender, Args args) {
  const auto& spec = *find_command(args[0]);
  auto conns = receivers(sender.keyspace, spec);
  if (spec.handler == Handler::kReset) {  // a client that leaves expects the reply to that next
    std::erase(conns, sender.id);
  }
  if (const auto line = format_line(sender.keyspace, sender.address, args); !line.empty()) {
    sessions_.connections().broadcast_status(conns, line);
  }
}

void CommandMonitor::publish_script_call(PartitionId partition, Args args) {
  const auto* const keyspace = cluster_.metadata.keyspace_of(partition);
  const auto line = keyspace != nullptr ? format_line(keyspace->id, "lua", args) : std::string();
  if (line.empty()) {
    return;
  }
  sessions_.connections().broadcast_status(receivers(keyspace->id, *find_command(args[0])), line);
  if (watchers_.empty() || relayed_bytes_ >= kMaxRelayedFeedBytes ||
      (!keyspace->leaderless() && groups_.leadership(partition).leader != runtime_.self())) {
    return;
  }
  const auto message = encode_message(ScriptCallNotice{args[0], line});
  relayed_bytes_ += sizeof(Query) + message.size();
  for (const auto& [node, until] : watchers_) {
    cluster_.queries.tell({runtime_.self(), node, 0, keyspace->id, {}, message});
  }
}

void CommandMonitor::tick() {
  const auto now = runtime_.now().mono;
  relayed_bytes_ = 0;
  std::erase_if(watchers_, [&](const auto& entry) {
    return entry.second <= now || !cluster_.membership.is_up(entry.first);
  });
  forget_ended();
  if (now >= renew_at_) {
    request_script_calls();
  }
}

bool CommandMonitor::on_query(const Query& query) {
  if (decode_message<ScriptCallsRequest>(query.command)) {
    watchers_[query.from] = runtime_.now().mono + 3 * kFeedRenewalInterval;
    return true;
  }
  const auto call = decode_message<ScriptCallNotice>(query.command);
  if (const auto* const spec = call ? find_command(call->command_name) : nullptr) {
    auto conns = receivers(query.keyspace, *spec);
    std::erase_if(conns, [this](ConnId conn) { return !wants_remote_calls(sessions_.at(conn)); });
    sessions_.connections().broadcast_status(conns, call->line);
  }
  return call.has_value();
}

void CommandMonitor::request_script_calls() {
  const auto wants = [this](ConnId conn) { return wants_remote_calls(sessions_.at(conn)); };
  if (std::ranges::none_of(subscribers_, wants)) {
    return;
  }
  renew_at_ = runtime_.now().mono + kFeedRenewalInterval;
  broadcast(cluster_, ScriptCallsRequest{});
}

void CommandMonitor::forget_ended() {
  std::erase_if(subscribers_, [this](ConnId conn) {
    const auto* const session = sessions_.find(conn);
    return session == nullptr || !session->client.monitors || session->ends;
  });
}

std::vector<ConnId> CommandMonitor::receivers(KeyspaceId keyspace, const CommandSpec& spec) {
  forget_ended();
  auto conns = subscribers_;
  std::erase_if(conns, [&](ConnId conn) {
    constexpr ByteView kViewer[] = {"MONITOR"};
    const auto* const user = sessions_.at(conn).login.user;
    return user == nullptr ||
           !may_see_request(*user, kViewer, spec, {cluster_.metadata.keyspaces(), keyspace});
  });
  return conns;
}

std::string CommandMonitor::format_line(KeyspaceId keyspace, ByteView address, Args args) const {
  const auto* const spec = find_command(args[0]);
  // A mistyped ACL subcommand may contain a password.
  if (row_of(*spec, args).acl.find("@admin") != ByteView::npos || spec->handler == Handler::kAcl ||
      (spec->handler == Handler::kKvOnce && !is_valid_once(args))) {
    return {};
  }
  const auto ms = runtime_.now().wall.value();
  auto line = fmt::format("{}.{:03}000 [{} {}]", ms / 1000, ms % 1000, keyspace.value(), address);
  for (std::size_t i = 0; i < args.size(); ++i) {
    if (line.size() > kMaxFeedLineBytes) {
      append_quoted(line, fmt::format("... ({} more arguments)", args.size() - i));
      break;
    }
    const bool secret =
        spec->handler == Handler::kAuth ? i > 0 : spec->handler == Handler::kHello && i > 1;
    append_quoted(line, secret ? kRedacted : args[i]);
  }
  return line;
}

}  // namespace kvorum::node
