#include "node/dispatch/command_feed.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "base/ascii.h"
#include "node/commands/database_rights.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxShownArgumentBytes = 4096;
constexpr std::size_t kMaxFeedLineBytes = std::size_t{1} << 20;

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

}  // namespace

void CommandFeed::subscribe(Session& session) {
  session.client.monitors = true;
  if (std::ranges::find(subscribers_, session.id) == subscribers_.end()) {
    subscribers_.push_back(session.id);
  }
}

void CommandFeed::send(ConnId sender, KeyspaceId keyspace, ByteView address, Args args) {
  std::erase_if(subscribers_, [this](ConnId conn) {
    const auto* const session = sessions_.find(conn);
    return session == nullptr || !session->client.monitors || session->ends;
  });
  const auto* const spec = find_command(args[0]);
  const auto& row = row_of(*spec, args);
  // A mistyped ACL subcommand may contain a password.
  if (subscribers_.empty() || row.acl.find("@admin") != ByteView::npos ||
      spec->handler == Handler::kAcl ||
      (spec->handler == Handler::kKvOnce && !is_valid_once(args))) {
    return;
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
  auto receivers = subscribers_;
  std::erase_if(receivers, [&](ConnId conn) {
    constexpr ByteView kViewer[] = {"MONITOR"};
    const auto* const user = sessions_.at(conn).login.user;
    return user == nullptr ||
           !may_see_request(*user, kViewer, *spec, {metadata_.keyspaces(), keyspace});
  });
  if (spec->handler == Handler::kReset) {  // a client that leaves expects the reply to that next
    std::erase(receivers, sender);
  }
  sessions_.connections().broadcast_status(receivers, line);
}

}  // namespace kvorum::node
