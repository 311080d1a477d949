#include "node/reporting/sentinel/departure.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "base/ascii.h"
#include "kv/base/kept_reply.h"
#include "node/base/session/connection_state.h"
#include "node/base/session/handlers.h"
#include "node/reporting/sentinel/client_view.h"

namespace kvorum::node {
namespace {

// A node announces one address, so only "none" makes a difference.
constexpr ByteView kEndpointTypes[] = {"internal-ip", "internal-fqdn", "external-ip",
                                       "external-fqdn", "none"};

std::string login_name_of(const Session& session) {
  return session.login.user != nullptr ? std::string(session.login.user->name) : std::string();
}

Result<Bytes> normalize_maint_notifications(ByteView text) {
  if (!same_word(text, "yes") && !same_word(text, "no") && !same_word(text, "default")) {
    return fail(ErrorCode::kGeneric, "argument must be 'yes', 'no' or 'default'");
  }
  return Bytes(lower(text));
}

}  // namespace

Settings::Definition Departure::setting() {
  return {"maint_notifications",
          Settings::Scope::kCluster,
          "default",
          normalize_maint_notifications,
          [this](ByteView text) {
            cluster_setting_ = text == "default" ? std::nullopt : std::optional(text == "yes");
          },
          [this] { return Bytes(sends_addresses() ? "yes" : "no"); }};
}

void Departure::configure(Session& session, Args args, ReplyWriter& reply) {
  if (args.size() < 3) {
    return refuse(reply, "wrong number of arguments for 'client|maint_notifications' command");
  }
  const bool on = same_word(args[2], "on");
  const bool has_type = args.size() == 5 && same_word(args[3], "moving-endpoint-type") &&
                        std::any_of(std::begin(kEndpointTypes), std::end(kEndpointTypes),
                                    [&](ByteView type) { return same_word(args[4], type); });
  if ((!on && !same_word(args[2], "off")) || (args.size() > 3 && !has_type)) {
    return reply.error({ErrorCode::kSyntax, {}});
  }
  if (on && (session.protocol != 3 || session.door == Door::kSentinel)) {
    return refuse(reply, "maintenance notifications need a RESP3 connection to the data port");
  }
  if (!on) {
    on_disconnect(session.id);
  } else if (session.door != Door::kCluster) {  // cluster clients follow the slot map
    listeners_[session.id] = {!has_type || !same_word(args[4], "none"), session.keyspace,
                              login_name_of(session)};
  }
  reply.status("OK");
}

void Departure::begin(std::function<void()> done) {
  done_ = std::move(done);
  phase_ = Phase::kHandover;
  deadline_ = runtime_.now().mono + kHandoverTimeout;
}

void Departure::advance() {
  if (!in_progress()) {
    return;
  }
  const auto now = runtime_.now().mono;
  const auto target = primary_.alternative_to(runtime_.self());
  if (phase_ == Phase::kHandover && target) {
    if (monitor_.is_active() && primary_.is_primary(runtime_.self()) && now < deadline_) {
      return;
    }
    phase_ = Phase::kMoving;
    deadline_ = now + kMovingTimeout;
    // Clients ignore a sequence number that they have seen, even if another node sent it.
    sequence_ = runtime_.now().wall;
    forget_redirect_targets();
  }
  const bool may_move = target && now < deadline_;
  if (may_move) {
    notify_listeners(target);
  }
  if (!may_move || (listeners_.empty() && notified_.empty())) {
    phase_ = Phase::kDone;
    done_();
  }
}

bool Departure::would_lose_state(const Session& session, const Listener& listener) {
  return has_lasting_state(session) || session.keyspace != listener.keyspace ||
         login_name_of(session) != listener.user;
}

// They receive the invalidations of other connections, which name them by their ids.
void Departure::forget_redirect_targets() {
  for (const auto& [id, session] : sessions_) {
    if (session->pubsub.tracking.on) {
      listeners_.erase(session->pubsub.tracking.redirect);
    }
  }
}

// A connection that is not notified is served until the node stops. Its client then sees it close,
// and restores the state.
void Departure::notify_listeners(NodeId target) {
  for (auto entry = listeners_.begin(); entry != listeners_.end();) {
    auto& session = sessions_.at(entry->first);
    const bool stays = (entry->second.wants_endpoint && !sends_addresses()) ||
                       session.protocol != 3 || would_lose_state(session, entry->second);
    if (!stays && has_unsettled_state(session)) {
      ++entry;
      continue;
    }
    if (!stays) {
      notify(session, entry->second, target);
    }
    entry = listeners_.erase(entry);
  }
}

void Departure::notify(Session& session, const Listener& listener, NodeId target) {
  Bytes recorded;
  kv::ReplyRecorder out(recorded);
  out.bulk("MOVING");
  out.integer(sequence_.value());
  out.integer(std::chrono::ceil<std::chrono::seconds>(deadline_ - runtime_.now().mono).count());
  const ClientView view(membership_, monitor_,
                        sessions_.connections().socket(session.id).local_address);
  listener.wants_endpoint ? out.bulk(view.address(target).client_text()) : out.nil();
  pipeline_.push(session, {4, std::make_shared<const Bytes>(std::move(recorded))});
  session.move = std::max(session.move, Session::Move::kNotified);
  notified_.insert(session.id);
}

}  // namespace kvorum::node
