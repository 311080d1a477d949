#include "node/failover/departure.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/ascii.h"
#include "kv/kept_reply.h"
#include "node/failover/client_view.h"
#include "node/session/handlers.h"

namespace kvorum::node {
namespace {

// A node announces one address, so only "none" makes a difference.
constexpr ByteView kEndpointTypes[] = {"internal-ip", "internal-fqdn", "external-ip",
                                       "external-fqdn", "none"};

}  // namespace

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
  if (on) {
    wants_endpoint_[session.id] = !has_type || !same_word(args[4], "none");
  } else {
    wants_endpoint_.erase(session.id);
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
    notify(target);
    phase_ = Phase::kMoving;
    deadline_ = now + kMovingTimeout;
  }
  if (!target || wants_endpoint_.empty() || now >= deadline_) {
    phase_ = Phase::kDone;
    done_();
  }
}

void Departure::notify(NodeId target) {
  std::erase_if(wants_endpoint_,
                [this](const auto& entry) { return sessions_.at(entry.first).protocol != 3; });
  for (const auto& [conn, wants_endpoint] : wants_endpoint_) {
    Bytes recorded;
    kv::ReplyRecorder out(recorded);
    out.bulk("MOVING");
    // Clients ignore a sequence number that they have seen, even if another node sent it.
    out.integer(runtime_.now().wall.value());
    out.integer(kMovingTimeout / 1s);
    const ClientView view(membership_, monitor_,
                          sessions_.connections().socket(conn).local_address);
    wants_endpoint ? out.bulk(view.address(target).client_text()) : out.nil();
    pipeline_.push(sessions_.at(conn), {4, std::make_shared<const Bytes>(std::move(recorded))});
  }
}

}  // namespace kvorum::node
