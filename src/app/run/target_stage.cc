#include "app/run/target_stage.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <string_view>
#include <thread>
#include <utility>

#include "app/common/local_cluster/cluster_run.h"
#include "client/endpoint.h"
#include "client/error_reply.h"
#include "health/decode.h"
#include "lab/applications/application.h"
#include "lab/runner/play.h"
#include "text/counts.h"

namespace kvorum::app {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::uint16_t kRedisPort = 6379;
constexpr Duration kPatience = 30s;
constexpr auto kTurn = 20ms;

using Type = wire::Reply::Type;

// Why a target can't do it; empty: it can.
std::string refusal(const lab::Scenario& scenario, const lab::FaultAction& action) {
  if (action.verb == lab::FaultVerb::kKill) {
    return scenario.repeat > 1 ? "with --target a killed server is not restarted: use --repeat 1"
                               : "";
  }
  if (action.verb != lab::FaultVerb::kLinks) {
    return fmt::format("'{}' is not supported with --target", to_string(action.verb));
  }
  const auto command =
      lab::parse_links(scenario, action.words).transform([](const ExpandedFault& fault) {
        return fault.commands.front();
      });
  if (!command) {
    return command.error().detail;
  }
  const bool breaks = command->verb == FaultCommand::Verb::kRule;
  const bool plain = command->kind == FaultKind::kCut || command->kind == FaultKind::kHold;
  if (breaks && (!plain || command->oneway || command->lasts > Duration())) {
    return fmt::format(
        "'{}' is not supported with --target: a link fault must affect both directions and last "
        "until it is healed",
        action.words);
  }
  return {};
}

// All that a target can't do is found before anything is asked of it.
Result<void> check(const lab::Scenario& scenario, const Target& target) {
  if (target.endpoints.size() != scenario.nodes) {
    return fail(ErrorCode::kConfig, "the scenario has {}, but --target lists {}",
                counted(scenario.nodes, "node"), target.endpoints.size());
  }
  if (target.wait >= scenario.nodes) {
    return fail(ErrorCode::kConfig, "--wait {}: there are {} replicas", target.wait,
                scenario.nodes - 1);
  }
  if (!scenario.leaders.empty()) {
    return fail(ErrorCode::kConfig, "'leaders' is not supported with --target");
  }
  if (scenario.follower_leases) {
    return fail(ErrorCode::kConfig, "'leaseholders' is not supported with --target");
  }
  if (scenario.pool.value_or(false)) {
    return fail(ErrorCode::kConfig, "'pool' is not supported with --target");
  }
  if (!scenario.delays.empty()) {
    return fail(ErrorCode::kConfig, "delays are not supported with --target");
  }
  if (const auto* application = lab::application_of(scenario);
      application != nullptr && application->moves) {
    return fail(ErrorCode::kConfig,
                "the application '{}' is not supported with --target: its clients change nodes",
                application->name);
  }
  std::vector<lab::FaultAction> actions;
  for (const auto& fault : scenario.faults) {
    actions.push_back(fault.action);
  }
  for (const auto& client : scenario.clients) {
    for (const auto& step : client.steps) {
      if (const auto* action = std::get_if<lab::FaultAction>(&step)) {
        actions.push_back(*action);
      } else if (std::holds_alternative<lab::Move>(step)) {
        return fail(ErrorCode::kConfig, "'move' is not supported with --target");
      }
    }
  }
  for (const auto& action : actions) {
    if (auto text = refusal(scenario, action); !text.empty()) {
      return fail(ErrorCode::kConfig, "{}", text);
    }
  }
  return {};
}

// Valkey also reports the version of Redis that it is compatible with.
std::string system_of(const status::RemoteInfo& info) {
  if (info.valkey_version) {
    return "Valkey " + *info.valkey_version;
  }
  return info.redis_version ? "Redis " + *info.redis_version : "Redis";
}

wire::Reply integer(std::int64_t value) {
  wire::Reply reply;
  reply.type = Type::kInteger;
  reply.integer = value;
  return reply;
}

wire::Reply bulk(std::string text) {
  wire::Reply reply;
  reply.type = Type::kBulk;
  reply.text = std::move(text);
  return reply;
}

wire::Reply array(std::vector<wire::Reply> elements) {
  wire::Reply reply;
  reply.type = Type::kArray;
  reply.elements = std::move(elements);
  return reply;
}

}  // namespace

Result<std::vector<client::Endpoint>> parse_target(const std::string& url) {
  constexpr std::string_view kScheme = "redis://";
  if (!url.starts_with(kScheme)) {
    return fail(ErrorCode::kConfig, "--target {}: it must be redis://host:port,host:port,...", url);
  }
  const auto list = std::string_view(url).substr(kScheme.size());
  std::vector<client::Endpoint> endpoints;
  for (std::size_t at = 0; at <= list.size();) {
    const auto end = std::min(list.find(',', at), list.size());
    const auto endpoint = parse_endpoint(list.substr(at, end - at), kRedisPort, "--target " + url);
    if (!endpoint) {
      return std::unexpected(endpoint.error());
    }
    if (std::find(endpoints.begin(), endpoints.end(), *endpoint) != endpoints.end()) {
      return fail(ErrorCode::kConfig, "--target {}: {} is listed twice", url, to_string(*endpoint));
    }
    endpoints.push_back(*endpoint);
    at = end + 1;
  }
  return endpoints;
}

TargetStage::TargetStage(const Target& target)
    : endpoints_(target.endpoints), dialect_(target.wait, target.replica_reads) {
  for (const auto& endpoint : endpoints_) {
    const auto follows = nodes_.empty() ? NodeId() : master_;
    nodes_.push_back({client::Client({.endpoints = {endpoint}}), true, follows});
  }
}

Result<std::unique_ptr<TargetStage>> TargetStage::open(const lab::Scenario& scenario,
                                                       const Target& target) {
  if (auto fits = check(scenario, target); !fits) {
    return std::unexpected(std::move(fits.error()));
  }
  std::unique_ptr<TargetStage> stage(new TargetStage(target));
  if (auto ready = stage->look(); !ready) {
    return fail(ready.error().code, "--target: {}", ready.error().detail);
  }
  stage->ours_ = true;
  return stage;
}

TargetStage::~TargetStage() {
  if (ours_) {  // as well as it goes
    broken_.clear();
    static_cast<void>(arrange());
    static_cast<void>(ask_node(master_, {"FLUSHDB"}, client::Repeat::kNever));
  }
}

// A master, replicas that follow it, and nothing in them.
Result<void> TargetStage::look() {
  for (const auto id : running()) {
    if (const auto pong = ask_node(id, {"PING"}, client::Repeat::kHarmless); !pong) {
      return std::unexpected(pong.error());
    }
  }
  const auto role = ask_node(master_, {"ROLE"}, client::Repeat::kHarmless);
  if (!role || role->elements.empty() || role->elements[0].text != "master") {
    return fail(ErrorCode::kGeneric, "{} is not a master; list the master first",
                to_string(endpoints_.front()));
  }
  const auto info = ask_node(master_, {"INFO", "server"}, client::Repeat::kHarmless);
  system_ = info ? system_of(status::decode_info(info->text)) : "Redis";
  const auto size = ask_node(master_, {"DBSIZE"}, client::Repeat::kHarmless);
  if (!size || size->integer != 0) {
    return fail(ErrorCode::kGeneric, "{} holds keys; a scenario needs an empty server",
                to_string(endpoints_.front()));
  }
  for (const auto id : running()) {
    if (auto ready = id == master_ ? Result<void>() : await_replica(id); !ready) {
      return ready;
    }
  }
  return clear();  // a replica may be connected for a second before it is sent what is written
}

Result<void> TargetStage::await_replica(NodeId id) {
  const auto name = to_string(endpoints_[id.value() - 1]);
  const auto follows = [&]() -> Result<bool> {
    const auto role = ask_node(id, {"ROLE"}, client::Repeat::kHarmless);
    if (!role) {
      return std::unexpected(role.error());
    }
    if (role->elements.size() < 4) {
      return fail(ErrorCode::kGeneric, "{} is not a replica", name);
    }
    return role->elements[3].text == "connected";
  };
  return await(follows, name + " to follow its master");
}

Result<wire::Reply> TargetStage::ask_node(NodeId id, const std::vector<std::string>& words,
                                          client::Repeat repeat) {
  const std::vector<ByteView> views(words.begin(), words.end());
  auto reply = node(id).client.call(views, repeat);
  if (reply && reply->is_error()) {
    return fail(client::error_code_among(*reply, {ErrorCode::kWrongType}), "{} at {}: {}",
                words.front(), to_string(endpoints_[id.value() - 1]), reply->text);
  }
  return reply;
}

std::vector<NodeId> TargetStage::running() const {
  std::vector<NodeId> ids;
  for (std::uint32_t i = 0; i < nodes_.size(); ++i) {
    if (nodes_[i].runs) {
      ids.emplace_back(i + 1);
    }
  }
  return ids;
}

Result<void> TargetStage::await(const std::function<Result<bool>()>& condition,
                                const std::string& what) {
  const auto deadline = Clock::now() + kPatience;
  while (true) {
    const auto holds = condition();
    if (!holds || *holds) {
      return holds ? Result<void>() : std::unexpected(holds.error());
    }
    if (interrupted()) {
      return fail(ErrorCode::kGeneric, "interrupted");
    }
    if (Clock::now() >= deadline) {
      return fail(ErrorCode::kTimeout, "timed out waiting for {}", what);
    }
    std::this_thread::sleep_for(kTurn);
  }
}

bool TargetStage::interrupted() {
  interrupted_ = interrupted_ || held_signal(Duration()) != 0;
  return interrupted_;
}

Result<void> TargetStage::act(lab::FaultVerb verb, NodeId id) {
  if (verb != lab::FaultVerb::kKill) {
    return fail(ErrorCode::kGeneric, "'{}' is not supported with --target", lab::to_string(verb));
  }
  return node(id).runs ? kill(id) : Result<void>();
}

Result<void> TargetStage::kill(NodeId id) {
  // NOW: a crash does not wait until replicas have caught up. Redis before 7.0 never waits, and
  // does not know the word.
  auto reply = ask_node(id, {"SHUTDOWN", "NOSAVE", "NOW"}, client::Repeat::kNever);
  if (!reply && reply.error().code == ErrorCode::kGeneric) {
    reply = ask_node(id, {"SHUTDOWN", "NOSAVE"}, client::Repeat::kNever);
  }
  if (reply || reply.error().code == ErrorCode::kGeneric) {  // whoever dies does not answer
    return fail(ErrorCode::kGeneric, "{} did not shut down: {}",
                to_string(endpoints_[id.value() - 1]), reply ? reply->text : reply.error().detail);
  }
  node(id).runs = false;
  const auto up = running();
  if (id == master_ && !up.empty()) {
    const auto next = std::find_if(up.begin(), up.end(), [id](NodeId one) { return one > id; });
    master_ = next == up.end() ? up.front() : *next;
  }
  return arrange();
}

// Every node follows the master, unless their link is broken.
Result<void> TargetStage::arrange() {
  auto order = running();
  std::stable_partition(order.begin(), order.end(), [&](NodeId id) { return id == master_; });
  for (const auto id : order) {
    const bool cut = std::any_of(broken_.begin(), broken_.end(), [&](const auto& link) {
      return std::get<1>(link) == std::min(id, master_) &&
             std::get<2>(link) == std::max(id, master_);
    });
    const auto wanted = id == master_ || cut ? NodeId() : master_;
    if (node(id).follows != wanted) {
      if (auto done = follow(id, wanted); !done) {
        return done;
      }
    }
  }
  return {};
}

Result<void> TargetStage::follow(NodeId id, NodeId master) {
  std::vector<std::string> words = {"REPLICAOF", "NO", "ONE"};
  if (master) {
    const auto& endpoint = endpoints_[master.value() - 1];
    words = {"REPLICAOF", endpoint.host, fmt::to_string(endpoint.port)};
  }
  if (const auto reply = ask_node(id, words, client::Repeat::kHarmless); !reply) {
    return std::unexpected(reply.error());
  }
  node(id).follows = master;
  return {};
}

Result<void> TargetStage::put_links(const ExpandedFault& fault, const std::string& /*words*/) {
  using Verb = FaultCommand::Verb;
  const auto& command = fault.commands.front();
  const auto covers = [&fault](NodeId a, NodeId b) {
    return std::ranges::any_of(fault.commands, [&](const auto& one) { return one.covers(a, b); });
  };
  const bool releases = command.verb == Verb::kRelease;
  if (releases || command.verb == Verb::kHeal) {
    std::erase_if(broken_, [&](const auto& link) {
      return covers(std::get<1>(link), std::get<2>(link)) &&
             (!releases || std::get<0>(link) == FaultKind::kHold);
    });
  }
  const NodeId end(static_cast<std::uint32_t>(nodes_.size()) + 1);
  for (NodeId low(1); command.verb == Verb::kRule && low < end; low = low.next()) {
    for (auto high = low.next(); high < end; high = high.next()) {
      if (covers(low, high)) {
        broken_.emplace(command.kind, low, high);
      }
    }
  }
  return arrange();
}

Result<wire::Reply> TargetStage::search(const std::string& key) {
  std::vector<wire::Reply> copies;
  for (const auto id : running()) {
    auto held = ask_node(id, {"GET", key}, client::Repeat::kHarmless);
    if (!held && held.error().code == ErrorCode::kWrongType) {  // a cart
      held = ask_node(id, {"SMEMBERS", key}, client::Repeat::kHarmless);
    }
    std::vector<wire::Reply> copy = {integer(id.value())};
    if (!held) {
      copy.push_back(bulk(held.error().detail));
    } else if (!held->is_nil()) {
      copy.push_back(array({*held, integer(0), wire::Reply()}));
    }
    copies.push_back(array(std::move(copy)));
  }
  return array(std::move(copies));
}

Result<void> TargetStage::clear() {
  if (const auto reply = ask_node(master_, {"FLUSHDB"}, client::Repeat::kNever); !reply) {
    return std::unexpected(reply.error());
  }
  const auto replicas = static_cast<std::int64_t>(running().size()) - 1;
  const auto patience = fmt::to_string(kTurn.count());
  const auto heard = [&]() -> Result<bool> {
    const auto count =
        ask_node(master_, {"WAIT", fmt::to_string(replicas), patience}, client::Repeat::kHarmless);
    return count ? Result<bool>(count->integer >= replicas) : std::unexpected(count.error());
  };
  return await(heard, "the replicas to sync with their master");
}

}  // namespace kvorum::app
