#include "node/features/pubsub/tracking_commands.h"

#include <memory>
#include <utility>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "commands/permitted_databases.h"
#include "kv/base/kept_reply.h"
#include "kv/base/number.h"
#include "node/base/session/immediate.h"

namespace kvorum::node {
namespace {

// Clients compare error texts, so these are the ones of Redis.
Result<void> check_mode_change(const TrackingMode& old, const TrackingMode& mode) {
  const auto cannot_switch = [](ByteView what) {
    return fail(ErrorCode::kGeneric,
                "You can't switch {} before disabling tracking for this client, and then "
                "re-enabling it with a different mode.",
                what);
  };
  if (old.on && old.broadcast != mode.broadcast) {
    return cannot_switch("BCAST mode on/off");
  }
  if (mode.broadcast && (mode.opt_in || mode.opt_out)) {
    return fail(ErrorCode::kGeneric, "OPTIN and OPTOUT are not compatible with BCAST");
  }
  if (mode.opt_in && mode.opt_out) {
    return fail(ErrorCode::kGeneric, "You can't specify both OPTIN mode and OPTOUT mode");
  }
  if ((mode.opt_in && old.opt_out) || (mode.opt_out && old.opt_in)) {
    return cannot_switch("OPTIN/OPTOUT mode");
  }
  return {};
}

Result<void> set_caching(TrackingMode& mode, ByteView choice) {
  if (!mode.on) {
    return fail(ErrorCode::kGeneric,
                "CLIENT CACHING can be called only when the client is in tracking mode with OPTIN "
                "or OPTOUT mode enabled");
  }
  const bool yes = same_word(choice, "YES");
  if (!yes && !same_word(choice, "NO")) {
    return fail(ErrorCode::kSyntax);
  }
  if (!(yes ? mode.opt_in : mode.opt_out)) {
    return fail(ErrorCode::kGeneric,
                "CLIENT CACHING {} is only valid when tracking is enabled in {} mode.",
                upper(choice), yes ? "OPTIN" : "OPTOUT");
  }
  mode.caching_next = true;
  return {};
}

// The reply to CLIENT TRACKING ON while the node's relays begin.
class TrackingStart final : public Request {
 public:
  TrackingStart(Sessions& sessions, Tracking& tracking, RemoteTracking& remote)
      : sessions_(sessions), tracking_(tracking), remote_(remote) {
    timeout = kNoTimeout;
  }
  bool ready(Session& session) override { return remote_.await_relays(session.id); }
  void reply(Session& session) override {
    tracking_.confirm(session.id);
    sessions_.reply(session).status("OK");
  }

 private:
  Sessions& sessions_;
  Tracking& tracking_;
  RemoteTracking& remote_;
};

}  // namespace

Result<RequestPtr> TrackingCommands::run(Session& session, Args args) {
  const auto subcommand = lower(args[1]);
  const auto ok = [this]() -> RequestPtr {
    return std::make_unique<TransactionPart>(sessions_, "OK");
  };
  if (subcommand == "tracking" && args.size() >= 3) {
    return configure(session, args.subspan(2)).transform([&]() -> RequestPtr {
      if (session.pubsub.tracking.gate != nullptr && !remote_.await_relays(session.id)) {
        return std::make_unique<TrackingStart>(sessions_, tracking_, remote_);
      }
      tracking_.confirm(session.id);
      return ok();
    });
  }
  if (subcommand == "caching" && args.size() == 3) {
    return set_caching(session.pubsub.tracking, args[2]).transform(ok);
  }
  Bytes recorded;
  kv::ReplyRecorder recorder(recorded);
  if (subcommand == "getredir" && args.size() == 2) {
    recorder.integer(session.pubsub.tracking.reported_redirect());
  } else if (subcommand == "trackinginfo" && args.size() == 2) {
    describe(session, recorder);
  } else {
    return nullptr;
  }
  return std::make_unique<RecordedReply>(sessions_, std::move(recorded));
}

Result<void> TrackingCommands::check_keyspace(const Session& session) const {
  const auto* keyspace = keyspaces_.of(session);
  if (keyspace != nullptr && keyspace->leaderless()) {
    return fail(ErrorCode::kGeneric,
                "CLIENT TRACKING needs an ordered keyspace: in a leaderless one a node does not "
                "see every write, so it could miss invalidations");
  }
  return {};
}

Result<TrackingCommands::Settings> TrackingCommands::parse_options(Args options) const {
  Settings settings;
  auto& mode = settings.mode;
  for (std::size_t i = 0; i < options.size(); ++i) {
    const auto option = upper(options[i]);
    const bool has_value = i + 1 < options.size();
    if (option == "REDIRECT" && has_value) {
      if (mode.redirect) {
        return fail(ErrorCode::kGeneric, "A client can only redirect to a single other client");
      }
      const auto id = kv::parse_integer(options[++i]);
      if (!id) {
        return fail(ErrorCode::kNotInteger);
      }
      mode.redirect = ConnId(static_cast<std::uint64_t>(*id));
      if (is_lane(mode.redirect) || sessions_.find(mode.redirect) == nullptr) {
        return fail(ErrorCode::kGeneric, "The client ID you want redirect to does not exist");
      }
    } else if (option == "PREFIX" && has_value) {
      settings.prefixes.push_back(options[++i]);
    } else if (option == "BCAST") {
      mode.broadcast = true;
    } else if (option == "OPTIN") {
      mode.opt_in = true;
    } else if (option == "OPTOUT") {
      mode.opt_out = true;
    } else if (option == "NOLOOP") {
      mode.no_loop = true;
    } else {
      return fail(ErrorCode::kSyntax);
    }
  }
  return settings;
}

Result<void> TrackingCommands::check_prefixes(const Session& session,
                                              const std::vector<ByteView>& prefixes) const {
  const auto existing = tracking_.prefixes_of(session);
  if (existing.size() + prefixes.size() > kMaxPrefixes) {
    return fail(ErrorCode::kGeneric, "a connection may track at most {} prefixes", kMaxPrefixes);
  }
  for (std::size_t i = 0; i < prefixes.size(); ++i) {
    for (const bool is_old : {true, false}) {
      for (const auto other : is_old ? Args(existing) : Args(prefixes).subspan(i + 1)) {
        if (other.starts_with(prefixes[i]) || prefixes[i].starts_with(other)) {
          return fail(ErrorCode::kGeneric,
                      "Prefix '{}' overlaps with {} prefix '{}'. Prefixes for a single client must "
                      "not overlap.",
                      printable(prefixes[i].substr(0, kShownWord)),
                      is_old ? "an existing" : "another provided",
                      printable(other.substr(0, kShownWord)));
        }
      }
    }
  }
  return {};
}

Result<void> TrackingCommands::configure(Session& session, Args args) {
  auto settings = parse_options(args.subspan(1));
  if (!settings) {
    return std::unexpected(std::move(settings.error()));
  }
  if (same_word(args[0], "OFF")) {
    tracking_.disable(session);
    return {};
  }
  if (!same_word(args[0], "ON")) {
    return fail(ErrorCode::kSyntax);
  }
  auto& mode = settings->mode;
  auto& prefixes = settings->prefixes;
  if (const auto* const target = mode.redirect ? sessions_.find(mode.redirect) : nullptr;
      target != nullptr && !PermittedDatabases(session.login.user, "CLIENT", "TRACKING")
                                .contains_connection(target->login.user, keyspaces_.of(*target))) {
    return fail(ErrorCode::kNoPerm, "No permissions to redirect to a client of another database");
  }
  if (!mode.broadcast && !prefixes.empty()) {
    return fail(ErrorCode::kGeneric, "PREFIX option requires BCAST mode to be enabled");
  }
  return check_mode_change(session.pubsub.tracking, mode)
      .and_then([&] { return check_prefixes(session, prefixes); })
      .and_then([&] { return check_keyspace(session); })
      .and_then([&]() -> Result<void> {
        if (!session.account->has_room(Tracking::prefix_bytes(prefixes))) {
          return std::unexpected(sessions_.memory().refuse());
        }
        return {};
      })
      .transform([&] {
        if (mode.broadcast && prefixes.empty()) {
          prefixes.emplace_back();
        }
        mode.on = true;
        mode.gate = session.door != Door::kCluster ? &remote_ : nullptr;
        session.pubsub.tracking = mode;
        tracking_.enable(session, prefixes);
      });
}

void TrackingCommands::describe(const Session& session, ReplyWriter& reply) const {
  const auto& mode = session.pubsub.tracking;
  std::vector<std::pair<bool, ByteView>> flags = {
      {true, mode.on ? "on" : "off"},
      {mode.broadcast, "bcast"},
      {mode.opt_in, "optin"},
      {mode.opt_out, "optout"},
      {mode.caching_next, mode.opt_in ? "caching-yes" : "caching-no"},
      {mode.no_loop, "noloop"},
      {mode.broken_redirect, "broken_redirect"}};
  std::erase_if(flags, [](const auto& flag) { return !flag.first; });
  reply.map(3);
  reply.bulk("flags");
  reply.set(flags.size());
  for (const auto& flag : flags) {
    reply.bulk(flag.second);
  }
  reply.bulk("redirect");
  reply.integer(mode.reported_redirect());
  reply.bulk("prefixes");
  const auto prefixes = tracking_.prefixes_of(session);
  reply.array(prefixes.size());
  for (const auto prefix : prefixes) {
    reply.bulk(prefix);
  }
}

}  // namespace kvorum::node
