#include "sim/auditor.h"

#include <fmt/format.h>

#include <utility>

#include "sim/errors.h"

namespace kvorum::sim {
namespace {

constexpr Duration kAuditPollInterval = 10ms;

}  // namespace

void Auditor::start() {
  if (cluster_.options().audit == 0) {
    return;
  }
  for (const auto& [node, server] : cluster_.servers()) {
    connect(node);
  }
}

// There are no timeouts, because the first requests after a pause are the most likely to be stale.
void Auditor::connect(NodeId node) {
  if (stopping_) {
    return;
  }
  const auto conn = caller_.open(node);
  caller_.send(conn, {"KV.AUDIT", "START", fmt::to_string(cluster_.options().seed), "1"},
               Caller::kNoTimeout, [this, node, conn, sent = elapsed()](const wire::Reply& reply) {
                 const Link link{node, conn, recordings_.size()};
                 if (reply.is_error()) {
                   return reconnect(link, reply);
                 }
                 recordings_.push_back({sent, {}});
                 poll(link);
               });
}

void Auditor::poll(const Link& link) {
  caller_.send(link.conn, {"KV.AUDIT", "READ"}, Caller::kNoTimeout,
               [this, link, sent = elapsed()](const wire::Reply& reply) {
                 if (reply.is_error()) {
                   return reconnect(link, reply);
                 }
                 recordings_[link.recording].polls.push_back({sent, elapsed(), reply.text});
                 if (stopping_) {
                   return caller_.close(link.conn);
                 }
                 cluster_.events().after(kAuditPollInterval, [this, link] { poll(link); });
               });
}

void Auditor::reconnect(const Link& link, const wire::Reply& error) {
  // Caller reports a refused or lost connection with these.
  if (!has_code(error, ErrorCode::kIo) && !has_code(error, ErrorCode::kUnknown)) {
    cluster_.fail(Failure::kSafety, "every running node can be audited",
                  fmt::format("node {} answers KV.AUDIT with -{}", link.node.value(), error.text));
  }
  caller_.close(link.conn);
  cluster_.events().after(kBackOff, [this, node = link.node] { connect(node); });
}

std::string Auditor::unfinished() const { return caller_.idle() ? "" : "KV.AUDIT is not answered"; }

void Auditor::report(Outcome& outcome) { outcome.audit = std::move(recordings_); }

}  // namespace kvorum::sim
