#include "app/common/local_cluster/cluster_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <memory>
#include <utility>

#include "app/common/host/load_reporter.h"
#include "app/common/verbs.h"
#include "client/client.h"
#include "client/error_reply.h"
#include "health/decode.h"
#include "health/health_text.h"
#include "text/progress_line.h"

namespace kvorum::app {
namespace {

using Clock = std::chrono::steady_clock;

constexpr Duration kRetryPause = 20ms;  // between looks at a node that does not answer yet
constexpr Duration kConnectTimeout = 1s;
constexpr Duration kAnswerTimeout = 10s;
// A replica that is still starting may not answer a read. The node asks again only after a quarter
// of its request timeout, which a delay file raises, so a new read is faster.
constexpr Duration kReadinessTimeout = 2s;
constexpr Duration kLoginPatience = 5s;  // a node may not have applied the latest ACL change yet
constexpr Duration kLoadProbeInterval = 1s;
constexpr Duration kLoadProbeTimeout = 500ms;
constexpr std::size_t kMaxLoadProbeBytes = 4096;

sigset_t held_set() {
  sigset_t set;
  ::sigemptyset(&set);
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGCHLD}) {
    ::sigaddset(&set, number);
  }
  return set;
}

Result<std::string> ask_node_within(const NodeConfig& node, const std::vector<ByteView>& request,
                                    Duration timeout) {
  client::Client client({.endpoints = {endpoint_of(node)},
                         .connect_timeout = kConnectTimeout,
                         .request_timeout = timeout});
  return client.call(request, client::Repeat::kHarmless).and_then([](const auto& reply) {
    const auto code = client::error_code_among(reply, {ErrorCode::kNoAuth, ErrorCode::kNoPerm});
    return reply.is_error() ? fail(code, "{}", reply.text) : Result<std::string>(reply.text);
  });
}

// An ordered keyspace serves `quorum` as linearizable, so the question fits both cores.
bool serves_main(const NodeConfig& node) {
  return ask_node_within(node, {"KV.AT", "quorum", "GET", status::kProbeKey}, kReadinessTimeout)
      .has_value();
}

// A new cluster serves requests before every founder has synced its first entry.
bool has_bootstrapped(const NodeConfig& node) {
  const auto ready = ask_node(node, {"KV.READY"});
  return ready && status::decode_readiness(*ready).redundancy != status::Condition::kNotFormed;
}

Result<bool> is_ready(const NodeConfig& node, Readiness readiness) {
  const auto ready = ask_node(node, {"KV.READY"});
  if (!ready || readiness == Readiness::kAnswers) {
    return ready.transform([](const auto&) { return true; });
  }
  if (readiness == Readiness::kServesAllKeyspaces) {
    const auto info = ask_node(node, {"INFO", "health"});
    if (!info && info.error().code == ErrorCode::kNoPerm) {
      return true;  // this user cannot know more than kServes has shown
    }
    return info.transform([](const std::string& text) {
      return status::decode_health(text).value_or(status::Health()).available;
    });
  }
  return ask_node(node, {"KV.STATUS"}).transform([&](const std::string& text) {
    const auto state = status::decode_status(text);
    return std::ranges::all_of(state.peers, &status::Peer::is_up) &&
           (state.node.role == "learner" || serves_main(node)) && has_bootstrapped(node);
  });
}

bool is_login_failure(const Error& error) {
  return error.code == ErrorCode::kNoAuth || error.code == ErrorCode::kLoginRefused;
}

// The response to GET /readyz, or as much of it as arrives in time. A node that loads its data
// answers without TLS or a login.
std::string readiness_response(const NodeConfig& node) {
  auto connection =
      client::Connection::open({node.host, node.http_port}, std::nullopt, kLoadProbeTimeout);
  std::string response;
  if (connection && connection->send("GET /readyz HTTP/1.0\r\n\r\n", kLoadProbeTimeout)) {
    while (response.size() < kMaxLoadProbeBytes) {
      const auto bytes = connection->receive_bytes(kLoadProbeTimeout);
      if (!bytes || bytes->empty()) {
        break;
      }
      response += *bytes;
    }
  }
  return response;
}

// Shows the reports of a node that loads its data.
class LoadWatch {
 public:
  // Returns whether the node has a new report.
  bool update(const ClusterDir& dir, const NodeConfig& node) {
    if (Clock::now() < due_) {
      return false;
    }
    due_ = Clock::now() + kLoadProbeInterval;
    const auto report = loading_report(dir, node);
    if (report.empty() || report == std::exchange(last_, report)) {
      return false;
    }
    const auto text = fmt::format("node {} is {}", node.id.value(), report);
    if (line_) {
      line_->set_text(text);
    } else {
      line_ = std::make_unique<ProgressLine>(text);
    }
    return true;
  }

 private:
  Clock::time_point due_ = Clock::now() + kLoadProbeInterval;
  std::string last_;
  std::unique_ptr<ProgressLine> line_;
};

}  // namespace

std::string loading_report(const ClusterDir& dir, const NodeConfig& node) {
  auto text = node.http_port != 0 ? readiness_response(node) : dir.last_log_line(node.id);
  text.erase(0, text.find(kLoadingPrefix));
  return text.substr(0, text.find('"'));  // a report has no character that JSON escapes
}

client::Endpoint endpoint_of(const NodeConfig& node) { return {node.host, node.resp_port}; }

std::optional<std::string> taken_port(const NodeConfig& node) {
  for (const auto port : node.ports()) {
    if (port == 0 || port_is_free(node.host, port)) {
      continue;
    }
    return errno == EADDRINUSE ? fmt::format("port {} is in use", port)
                               : fmt::format("port {}: {}", port, std::strerror(errno));
  }
  return std::nullopt;
}

std::vector<Member> running(const ClusterDir& dir, const ClusterConfig& config) {
  std::vector<Member> members;
  for (const auto& node : config.nodes) {
    if (auto process = dir.find(node.id)) {
      members.push_back({node, std::move(*process)});
    }
  }
  return members;
}

void stop_all(const std::vector<Member>& members) {
  for (const auto& member : members) {
    member.process.signal(SIGTERM);
  }
  const auto deadline = Clock::now() + kStopPatience;
  for (const auto& member : members) {
    if (member.process.wait(deadline - Clock::now())) {
      continue;
    }
    complain(kFailed,
             fmt::format("node {} did not stop in time and was killed", member.config.id.value()));
    member.process.signal(SIGKILL);
    member.process.wait(kStopPatience);
  }
}

Result<void> await(const ClusterDir& dir, const Member& member, Readiness readiness,
                   Clock::time_point deadline) {
  const auto id = member.config.id;
  auto rejected_since = Clock::time_point::max();
  LoadWatch loading;
  while (!member.process.wait(Duration(0))) {
    const auto ready = is_ready(member.config, readiness);
    if (ready.value_or(false)) {
      return {};
    }
    if (!ready && is_login_failure(ready.error())) {
      rejected_since = std::min(rejected_since, Clock::now());
    } else if (ready || ready.error().code == ErrorCode::kGeneric ||
               ready.error().code == ErrorCode::kNoPerm) {
      // Not after a timeout: the node delays logins that keep failing.
      rejected_since = Clock::time_point::max();
    }
    if (rejected_since <= Clock::now() - kLoginPatience) {
      return fail(ErrorCode::kGeneric,
                  "node {} rejects the login; it needs the cluster's password in KVORUM_PASSWORD",
                  id.value());
    }
    if (held_signal(Duration(0)) != 0) {
      return fail(ErrorCode::kGeneric, "interrupted");
    }
    if (!ready && loading.update(dir, member.config)) {
      deadline = std::max(deadline, Clock::now() + kStartPatience);
    }
    if (Clock::now() >= deadline) {
      return fail(ErrorCode::kTimeout, "node {} is not ready yet; see {}", id.value(),
                  dir.log_path(id));
    }
    member.process.wait(kRetryPause);
  }
  const auto why = dir.last_log_line(id);
  return fail(ErrorCode::kGeneric, "node {} stopped: {}", id.value(),
              why.empty() ? "it wrote nothing to " + dir.log_path(id) : why);
}

Result<void> start_node(const ClusterDir& dir, const NodeConfig& node, const std::string& join) {
  if (const auto taken = taken_port(node)) {
    return fail(ErrorCode::kIo, "{}", *taken);
  }
  return dir.start(node.id, Orphan::kLives, join).and_then([&](Process process) {
    // A join may wait as long for its turn.
    const auto deadline = Clock::now() + kStartPatience * (join.empty() ? 1 : 2);
    return await(dir, {node, std::move(process)}, Readiness::kAnswers, deadline);
  });
}

Result<std::vector<Member>> start_all(const ClusterDir& dir, const ClusterConfig& config,
                                      Orphan orphan) {
  std::vector<Member> members;
  Result<void> serving;
  for (const auto& node : config.nodes) {
    auto process = dir.start(node.id, orphan);
    if (!process) {
      serving = std::unexpected(std::move(process.error()));
      break;
    }
    members.push_back({node, std::move(*process)});
  }
  for (std::size_t i = 0; serving && i < members.size(); ++i) {
    serving = await(dir, members[i], Readiness::kAnswers, Clock::now() + kStartPatience);
  }
  // Nobody leads before an election, and one may fail.
  const auto elections = 4 * std::chrono::milliseconds(config.election_timeout_ms);
  const auto deadline = Clock::now() + kStartPatience + elections;
  for (std::size_t i = 0; serving && i < members.size(); ++i) {
    serving = await(dir, members[i], Readiness::kServes, deadline);
  }
  if (serving) {
    return members;
  }
  stop_all(members);
  for (const auto& node : config.nodes) {
    dir.unmark_if_empty(node.id);
  }
  return std::unexpected(std::move(serving.error()));
}

void hold_signals() {
  const auto set = held_set();
  ::sigprocmask(SIG_BLOCK, &set, nullptr);
}

int held_signal(Duration timeout) {
  const auto set = held_set();
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(timeout);
  const timespec time{seconds.count(), (timeout - seconds).count()};
  const int number = ::sigtimedwait(&set, nullptr, &time);
  return number == SIGCHLD || number < 0 ? 0 : number;
}

Result<std::string> ask_node(const NodeConfig& node, const std::vector<ByteView>& request) {
  return ask_node_within(node, request, kAnswerTimeout);
}

Result<status::NodeStatus> ask_status(const NodeConfig& node) {
  constexpr ByteView kRequest[] = {"KV.STATUS"};
  client::Client client({.endpoints = {endpoint_of(node)},
                         .connect_timeout = kConnectTimeout,
                         .request_timeout = kConnectTimeout});
  auto reply = client.call(kRequest, client::Repeat::kHarmless);
  if (!reply) {
    return std::unexpected(std::move(reply.error()));
  }
  if (reply->is_error()) {
    return fail(ErrorCode::kGeneric, "{}", reply->text);
  }
  return status::decode_status(reply->text);
}

}  // namespace kvorum::app
