#include "node/reporting/sentinel/sentinel_port.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "commands/commands.h"
#include "node/base/session/handlers.h"
#include "node/base/session/immediate.h"

namespace kvorum::node {
namespace {

struct PortCommand {
  ByteView name;
  std::size_t min_args = 1;
  std::size_t max_args = SIZE_MAX;
};
constexpr PortCommand kPortCommands[] = {
    {"sentinel", 2},  {"info"},          {"role", 1, 1},  {"ping", 1, 2},
    {"subscribe", 2}, {"psubscribe", 2}, {"unsubscribe"}, {"punsubscribe"},
};
constexpr ByteView kSharedCommands[] = {"auth", "hello", "client", "quit"};

std::uint16_t data_port(const Options& options) {
  return options.announced.host.empty() ? options.resp_port : options.announced.client_port;
}

}  // namespace

// A request for the primary waits until that node has proved alive after the request arrived, and
// so lasts through a failover. A client that is sent to a dead node may retry there forever.
class SentinelPort::PortRequest final : public Request {
 public:
  PortRequest(SentinelPort& port, Args args) : port_(port), packed_(pack(args)) {
    auto& deps = port.deps_;
    if (same_word(args[0], "sentinel") && deps.command.needs_primary(args)) {
      timeout = 2 * deps.monitor.down_after();
      round_ = deps.monitor.next_round();
      deps.monitor.probe();
      deps.monitor.on_client();
      deps.command.on_lookup(args);
    }
  }

  bool ready(Session& session) override {
    if (!round_ || is_overdue_ || port_.deps_.command.can_reply(unpack(packed_), *round_) ||
        port_.deps_.monitor.is_isolated()) {
      return true;
    }
    port_.waiting_.insert(session.id);
    return false;
  }
  void reply(Session& session) override {
    port_.waiting_.erase(session.id);
    port_.run(session, unpack(packed_), round_);
  }
  std::optional<Error> cancel(Session&) override {
    is_overdue_ = true;
    return std::nullopt;
  }
  void on_disconnect(Session& session) override { port_.waiting_.erase(session.id); }

 private:
  SentinelPort& port_;
  Bytes packed_;
  std::optional<std::uint64_t> round_;
  bool is_overdue_ = false;
};

RequestPtr SentinelPort::make_request(Session& session, Args args) {
  for (const auto name : kSharedCommands) {
    if (same_word(args[0], name)) {
      return nullptr;
    }
  }
  if (auto allowed = check(session, args); !allowed) {
    return std::make_unique<Refusal>(deps_.sessions, std::move(allowed.error()));
  }
  return std::make_unique<PortRequest>(*this, args);
}

void SentinelPort::wake_waiting() {
  for (const auto conn : waiting_) {
    deps_.runtime.wake(conn);
  }
}

Result<void> SentinelPort::check(Session& session, Args args) {
  const auto* command = std::find_if(std::begin(kPortCommands), std::end(kPortCommands),
                                     [&](const auto& row) { return same_word(args[0], row.name); });
  if (command == std::end(kPortCommands)) {
    return fail(ErrorCode::kGeneric,
                "unknown command '{}' on the Sentinel port; data commands go to port {}",
                printable(args[0].substr(0, kShownWord)), data_port(deps_.runtime.options()));
  }
  if (args.size() < command->min_args || args.size() > command->max_args) {
    return fail(ErrorCode::kGeneric, "wrong number of arguments for '{}' command", command->name);
  }
  // Every user may discover the primary. Changing it takes the permission to move leaders.
  const bool fails_over = command->name == "sentinel" && same_word(args[1], "failover");
  if (session.login.user != nullptr && !fails_over) {
    return {};
  }
  // The clients of any database may use the configured master name, and those of zones.
  const bool names_keyspace = args.size() > 2 && args[2] != deps_.runtime.options().sentinel_name &&
                              !deps_.primary.describe(args[2]).is_zone();
  const ByteView lead[] = {"KV.LEAD", names_keyspace ? args[2] : kAllDatabases};
  return deps_.authorizer.authorize(session, *parse(Args(lead).first(1), {}), lead).transform([&] {
    deps_.authorizer.audit(session, Handler::kKvLead, args);
  });
}

ClientView SentinelPort::view_of(const Session& session) const {
  return deps_.command.view_from(deps_.sessions.connections().socket(session.id).local_address);
}

void SentinelPort::run(const Session& session, Args args, std::optional<std::uint64_t> round) {
  const auto name = lower(args[0]);
  if (name.ends_with("unsubscribe")) {
    return deps_.events.unsubscribe(session.id, name.starts_with('p'), args.subspan(1));
  }
  if (name.ends_with("subscribe")) {
    return deps_.events.subscribe(session.id, name.starts_with('p'), args.subspan(1));
  }
  auto& reply = deps_.sessions.reply(session);
  const bool subscribed = session.protocol == 2 && deps_.events.is_subscriber(session.id);
  if (name == "ping" && subscribed) {
    reply.array(2);
    reply.bulk("pong");
    reply.bulk(args.size() > 1 ? args[1] : ByteView());
  } else if (name == "ping") {
    args.size() > 1 ? reply.bulk(args[1]) : reply.status("PONG");
  } else if (subscribed) {
    refuse(reply, fmt::format("Can't execute '{}' while subscribed in RESP2", name));
  } else if (name == "info") {
    reply.bulk(deps_.command.info(view_of(session), args.subspan(1)));
  } else if (name == "role") {
    reply.array(2);
    reply.bulk("sentinel");
    const auto masters = deps_.primary.names();
    reply.array(masters.size());
    for (const auto master : masters) {
      reply.bulk(master);
    }
  } else {
    deps_.command.run(view_of(session), args, round, reply);
  }
}

}  // namespace kvorum::node
