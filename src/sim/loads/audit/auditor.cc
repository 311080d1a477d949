#include "sim/loads/audit/auditor.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sim/engine/errors.h"

namespace kvorum::sim {
namespace {

constexpr Duration kAuditPollInterval = 10ms;

}  // namespace

Options draw_audit_run(std::uint64_t seed) {
  auto options = seed % 4 == 0 ? draw_placed_run(seed) : draw_forwarded_run(seed);
  Draw draw(chance_of(seed, "audit run"));
  options.audit = 1;
  options.faults_end_ms = 5'000;
  options.weak_percent = options.pipeline == 1 ? draw.of({30, 80}) : 0;
  options.lease_percent = draw.of({0, 50});
  draw_leaseholders(options);
  options.operations = std::min<std::int64_t>(options.operations, 1'000);
  options.think_us = 1'000 * options.faults_end_ms * options.clients / options.operations;
  // Leaderless requests are not checked while their partitions move.
  options.member_ms *= draw.of({1, 10, 10});
  options.free_clients = 8;
  options.free_keys = draw.of({1, 2});
  options.free_think_us = 40'000;
  options.talk_percent = draw.maybe(30, {30});
  options.session_deletes = draw.maybe(30, {1});
  options.sloppy_percent = draw.maybe(40, {20});
  options.sweepers = draw.maybe(15, {2});
  options.sync_ms = draw.of({100, 500});
  return options;
}

void Auditor::start() {
  if (options_.audit == 0) {
    return;
  }
  for (const auto& [node, server] : cluster_.servers()) {
    connect(clients_.emplace_back(Client{node}));
  }
}

// There are no timeouts, because the first requests after a pause are the most likely to be stale.
void Auditor::connect(Client& client) {
  const Caller::Args start{"KV.AUDIT", "START", fmt::to_string(options_.seed), "1,1,1"};
  const auto done = [this, &client, sent = elapsed()](const auto&, const wire::Reply& reply) {
    if (reply.is_error()) {
      return reconnect(client, reply);
    }
    client.recording = recordings_.size();
    recordings_.push_back({sent, {}});
    poll(client);
  };
  clients_.connect(client, {start}, Caller::kNoTimeout, done);
}

void Auditor::poll(Client& client) {
  const auto done = [this, &client, sent = elapsed()](const wire::Reply& reply) {
    if (reply.is_error()) {
      return reconnect(client, reply);
    }
    recordings_[client.recording].polls.push_back({sent, elapsed(), reply.text});
    stopping_ ? clients_.disconnect(client) : clients_.wait(client, kAuditPollInterval);
  };
  caller_.send(client.conn, {"KV.AUDIT", "READ"}, Caller::kNoTimeout, done);
}

void Auditor::reconnect(Client& client, const wire::Reply& error) {
  const bool is_disconnected =
      has_code(error, ErrorCode::kIo) || has_code(error, ErrorCode::kUnknown);
  if (!is_disconnected && !has_code(error, ErrorCode::kLoading)) {
    cluster_.fail(
        Failure::kSafety, "every loaded node can be audited",
        fmt::format("node {} answers KV.AUDIT with -{}", client.node.value(), error.text));
  }
  clients_.disconnect(client);
  clients_.wait(client, kBackOff);
}

std::string Auditor::unfinished() const { return caller_.idle() ? "" : "KV.AUDIT is not answered"; }

void Auditor::report(Outcome& outcome) { outcome.audit = std::move(recordings_); }

const LoadType kAuditor = {.create = create_load<Auditor>};

}  // namespace kvorum::sim
