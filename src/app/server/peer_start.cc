#include "app/server/peer_start.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <future>
#include <thread>
#include <utility>

#include "app/common/config/discovery_ports.h"
#include "app/common/config/trust.h"
#include "app/common/draw.h"
#include "app/common/files.h"
#include "app/common/host/data_directory.h"
#include "app/common/host/waiting_server.h"
#include "app/common/verbs.h"
#include "app/server/peer_list.h"
#include "app/server/peer_plan.h"
#include "base/address.h"
#include "base/shown_text.h"
#include "node/base/auth/protected_mode.h"
#include "node/base/cluster/identity.h"
#include "node/base/cluster/membership.h"

namespace kvorum::app {
namespace {

constexpr Duration kPeerAnswerTimeout = 2s;
constexpr Duration kFirstPeerPause = 50ms;
constexpr Duration kLongestPeerPause = 1s;
constexpr Duration kWaitReminderInterval = 30s;
// Stands in until the cluster is known, unless the `cluster` setting names one.
constexpr ClusterId kUnknownCluster{UINT64_MAX};
constexpr Duration kLongestRecovery = 30s;
constexpr int kPeerPortOffset = 1000;
constexpr int kHttpPortOffset = 2000;

std::string saved_settings_path(const std::string& data) { return data + "/cluster.toml"; }

Result<NodeConfig> node_with_default_ports(NodeId id, const client::Endpoint& address) {
  if (address.port + kHttpPortOffset > UINT16_MAX) {
    return fail(ErrorCode::kConfig, "port {} leaves no room for the node's other ports",
                address.port);
  }
  const int sentinel_port = address.port - client::Endpoint().port + kDefaultSentinelPort;
  return NodeConfig{
      .id = id,
      .host = address.host,
      .resp_port = address.port,
      .peer_port = static_cast<std::uint16_t>(address.port + kPeerPortOffset),
      .http_port = static_cast<std::uint16_t>(address.port + kHttpPortOffset),
      .sentinel_port = static_cast<std::uint16_t>(sentinel_port > UINT16_MAX ? 0 : sentinel_port)};
}

// What a node keeps of a cluster's settings. All others come from its environment at each start.
std::string lasting_settings(const ClusterConfig& cluster, const std::vector<NodeConfig>& nodes) {
  auto text = fmt::format(
      "# Written by `kvorum server --peers`. Variables override these settings.\n"
      "cluster = \"{:016x}\"\ndatabases = {}\nmax_value_bytes = {}\nsentinel_name = \"{}\"\n",
      cluster.cluster.value(), cluster.databases, cluster.max_value_bytes, cluster.sentinel_name);
  for (const auto& node : nodes) {
    auto lasting = node;
    for (const auto& kind : kDiscoveryPorts) {
      auto& port = lasting.*kind.field;
      port = 0;
    }
    text += format_node(lasting);
  }
  return text;
}

// Reports `refusal` if the peer has no description, because it is not a waiting node.
PeerReport ask_empty_peer(Admin& admin, const client::Endpoint& peer, const Error& refusal) {
  const auto reply = admin.call({"KV.MEMBERS", kDescribeEmptyNode});
  if (!reply) {
    const auto code = reply.error().code;
    return {peer, code == ErrorCode::kNoAuth || code == ErrorCode::kIo ? reply.error() : refusal};
  }
  std::vector<std::string> fields;
  std::ranges::transform(reply->elements, std::back_inserter(fields), &wire::Reply::text);
  const auto empty = EmptyNode::decode(fields);
  return empty ? PeerReport{peer, *empty}
               : PeerReport{peer, Error{ErrorCode::kProtocol, "it runs another release"}};
}

PeerReport ask_peer(const client::Endpoint& peer) {
  Admin admin(client::Options{{peer}, kPeerAnswerTimeout, kPeerAnswerTimeout});
  auto table = admin.members();
  if (table) {
    auto settings = admin.call({"KV.MEMBERS", "SETTINGS"}).and_then([&](const wire::Reply& reply) {
      return parse_config(reply.text, to_string(peer));
    });
    return settings ? PeerReport{peer, RunningNode{std::move(*settings), std::move(*table)}}
                    : PeerReport{peer, settings.error()};
  }
  // A waiting node replies LOADING. Only its description proves that it is empty.
  return table.error().code == ErrorCode::kBusy ? ask_empty_peer(admin, peer, table.error())
                                                : PeerReport{peer, table.error()};
}

std::vector<PeerReport> ask_peers(const PeerList& peers) {
  std::vector<std::future<PeerReport>> asked;
  for (const auto& peer : peers) {
    asked.push_back(std::async(std::launch::async, ask_peer, peer));
  }
  std::vector<PeerReport> reports;
  std::ranges::transform(asked, std::back_inserter(reports), [](auto& one) { return one.get(); });
  return reports;
}

Result<void> set_aside_removed(const std::string& data, NodeId node) {
  return set_aside(data, node).transform([&](const std::string& path) {
    spdlog::warn(
        "node {} was removed from the cluster; its files are now in {}, which you can delete",
        node.value(), path);
  });
}

class PeerStarter {
 public:
  PeerStarter(const PeerStartOptions& options, PeerList peers)
      : options_(options), peers_(std::move(peers)), machine_(this_machine(options.bind)) {}

  Result<PeerStart> run();

 private:
  Result<ClusterConfig> read_settings(const std::string& text, bool bootstraps = false) const;
  Result<NodeConfig> describe_node(NodeId id, const client::Endpoint& address,
                                   std::uint16_t known_peer_port = 0) const;
  Result<std::vector<NodeConfig>> listed_nodes() const;
  BindAddresses bind_for(const std::string& host) const;
  Result<PeerStart> finish(const std::string& settings, const NodeConfig& self,
                           bool bootstraps) const;

  Result<std::optional<PeerStart>> resume();
  Result<PeerStart> resume_as(const node::Identity& identity, const MemberList& list) const;
  client::Endpoint current_address(const NodeAddress& stored) const;

  Result<PeerStart> await_peers();
  Result<void> find_self();
  Result<PeerStart> join(const PeerReport& target);
  Result<void> check_no_recovery(const PeerReport& target, const MemberList& admission);
  Result<PeerStart> bootstrap(const std::vector<NodeConfig>& founders) const;
  void report_wait(const std::string& reason);

  const PeerStartOptions& options_;
  const PeerList peers_;
  const LocalMachine machine_;
  ClusterConfig config_;  // for a new cluster of the listed nodes
  bool was_removed_ = false;
  std::string obstacle_ =
      options_.peers.no_bootstrap ? "has --no-bootstrap" : "";  // to a bootstrap

  // Of a node without data.
  NodeConfig self_;
  EmptyNode description_;
  std::unique_ptr<WaitingServer> server_;
  std::string reason_ = "asking the peers";
  std::chrono::steady_clock::time_point reported_at_;
  Formation formation_;  // the bootstrap id that the cluster had when last asked
  std::chrono::steady_clock::time_point recovery_ends_by_;
};

Result<ClusterConfig> PeerStarter::read_settings(const std::string& text, bool bootstraps) const {
  return parse_config(text, saved_settings_path(options_.data), options_.environment, bootstraps);
}

Result<NodeConfig> PeerStarter::describe_node(NodeId id, const client::Endpoint& address,
                                              std::uint16_t known_peer_port) const {
  return node_with_default_ports(id, address).and_then([&](NodeConfig node) {
    node.peer_port = known_peer_port == 0 ? node.peer_port : known_peer_port;
    return with_port_variables(node, options_.environment);
  });
}

Result<std::vector<NodeConfig>> PeerStarter::listed_nodes() const {
  std::vector<NodeConfig> nodes;
  NodeId id;
  for (const auto& peer : peers_) {
    id = id.next();
    auto node = describe_node(id, peer);
    if (!node) {
      return std::unexpected(std::move(node.error()));
    }
    nodes.push_back(std::move(*node));
  }
  return nodes;
}

BindAddresses PeerStarter::bind_for(const std::string& host) const {
  const auto bind = options_.bind.empty() ? default_bind(host) : listening_host(options_.bind);
  return {bind, options_.bind_http.empty() ? bind : listening_host(options_.bind_http),
          options_.bind_peers.empty() ? bind : listening_host(options_.bind_peers)};
}

Result<PeerStart> PeerStarter::finish(const std::string& settings, const NodeConfig& self,
                                      bool bootstraps) const {
  return read_settings(settings, bootstraps).transform([&](ClusterConfig config) {
    std::erase_if(config.nodes, [&](const NodeConfig& node) { return node.id == self.id; });
    config.nodes.insert(std::ranges::lower_bound(config.nodes, self.id, {}, &NodeConfig::id), self);
    return PeerStart{std::move(config), self.id, bind_for(self.host).clients, peers_, bootstraps};
  });
}

Result<PeerStart> PeerStarter::run() {
  config_.cluster = kUnknownCluster;
  // Only the number of nodes matters here.
  for (std::uint32_t id = 1; id <= peers_.size(); ++id) {
    config_.nodes.push_back({NodeId(id), std::to_string(id), 1, 2});
  }
  const auto settings = lasting_settings(config_, config_.nodes);
  auto config = read_settings(settings, true);
  if (!config) {  // the replica counts may be those of a cluster that has grown
    obstacle_ = "cannot bootstrap one: " + config.error().detail;
    config = read_settings(settings);
  }
  if (!config) {
    return std::unexpected(std::move(config.error()));
  }
  config_ = std::move(*config);
  config_.store = options_.store.empty() ? config_.store : options_.store;
  return (config_.store == "mem" ? std::optional<PeerStart>() : resume())
      .and_then([this](std::optional<PeerStart> resumed) {
        return resumed ? std::move(*resumed) : await_peers();
      });
}

// Nothing: the directory is no member's.
Result<std::optional<PeerStart>> PeerStarter::resume() {
  const auto& data = options_.data;
  const auto state = finish_setting_aside(data).and_then([&] { return inspect_directory(data); });
  if (!state) {
    return std::unexpected(state.error());
  }
  const auto& identity = state->identity;
  const auto& list = state->members;
  was_removed_ = holds_removal_mark(data);
  if (was_removed_ || list.version != 0) {
    obstacle_ = "has been a member of a cluster before";
  }
  if (!identity) {
    return std::nullopt;
  }
  const auto* member = list.find(identity->node);
  if (list.version == 0 || (member != nullptr && member->state < MemberState::kStopping)) {
    return resume_as(*identity, list);
  }
  was_removed_ = true;
  return set_aside_removed(data, identity->node).transform([] {
    return std::optional<PeerStart>();
  });
}

// A directory has no saved settings if it was restored, or used with --config.
Result<PeerStart> PeerStarter::resume_as(const node::Identity& identity,
                                         const MemberList& list) const {
  const auto path = saved_settings_path(options_.data);
  std::error_code unreadable;
  const bool saved = std::filesystem::exists(path, unreadable);
  auto cluster = config_;
  cluster.cluster = identity.cluster;
  const auto settings = saved ? read_file(path) : listed_nodes().transform([&](const auto& nodes) {
    return lasting_settings(cluster, nodes);
  });
  const auto config = settings.and_then([&](const auto& text) { return read_settings(text); });
  if (!config) {
    return std::unexpected(config.error());
  }
  const auto* member = list.find(identity.node);
  const auto* founder = config->find(identity.node);
  if (member == nullptr && (founder == nullptr || !saved)) {
    const auto own = find_own_address(peers_, options_.host, options_.port, machine_);
    if (founder == nullptr ||
        (own && *own && **own != client::Endpoint{founder->host, founder->resp_port})) {
      return fail(ErrorCode::kConfig,
                  "{} belongs to node {}, and has no member list yet. --peers numbers the nodes "
                  "from 1 in this order: {}",
                  options_.data, identity.node.value(), peers_text(peers_));
    }
  }
  const auto stored =
      member != nullptr ? member->address : NodeAddress{founder->host, founder->resp_port};
  const auto address = current_address(stored);
  return describe_node(identity.node, address,
                       address.port == stored.client_port ? stored.peer_port : std::uint16_t{0})
      .and_then([&](const NodeConfig& self) {
        return finish(saved || member == nullptr ? *settings : lasting_settings(cluster, {self}),
                      self, list.version == 0 && !options_.peers.no_bootstrap);
      });
}

// A name stays, wherever it leads at the moment. An IP address that the machine has lost does not.
client::Endpoint PeerStarter::current_address(const NodeAddress& stored) const {
  client::Endpoint address{options_.host.empty() ? stored.host : options_.host,
                           options_.port.value_or(stored.client_port)};
  if (options_.host.empty() && is_ip_address(stored.host) && !machine_.has_address(stored.host)) {
    const auto own = find_own_address(peers_, "", address.port, machine_).value_or(std::nullopt);
    address.host = own ? own->host : local_address_towards(peers_.front()).value_or(stored.host);
  }
  return address;
}

Result<PeerStart> PeerStarter::await_peers() {
  const auto tls = tls_options(config_);
  if (const auto usable = tls.is_on() ? net::Tls::load(tls) : nullptr; !usable) {
    return std::unexpected(usable.error());
  }
  auto pause = kFirstPeerPause;
  for (std::size_t round = 0;; ++round) {
    if (auto found = description_.address.empty() ? find_self() : Result<void>(); !found) {
      return std::unexpected(std::move(found.error()));
    }
    const auto reports = ask_peers(peers_);
    auto plan = plan_peer_start(description_, was_removed_, reports);
    if (plan.action == PeerPlan::Action::kBootstrap) {
      return bootstrap(plan.founders);
    }
    if (plan.action == PeerPlan::Action::kJoin) {
      // In turn, since a peer may be cut off from the majority.
      const auto& target = plan.targets[round % plan.targets.size()];
      auto joined = join(*std::ranges::find(reports, target, &PeerReport::peer));
      if (joined) {
        return joined;
      }
      plan.reason = "cannot join the cluster yet: " + joined.error().detail;
    }
    report_wait(printable(plan.reason));
    std::this_thread::sleep_for(pause);
    pause = std::min(pause * 3 / 2, kLongestPeerPause);
  }
}

// Opens the ports, and does so again when a late name has resolved to this machine.
Result<void> PeerStarter::find_self() {
  const auto own = find_own_address(peers_, options_.host, options_.port, machine_);
  if (!own || (!*own && server_ != nullptr)) {
    return own.transform([](const auto&) {});
  }
  const auto self = describe_node(
      NodeId(), own->value_or(client::Endpoint{"", options_.port.value_or(peers_.front().port)}));
  if (!self) {
    return std::unexpected(self.error());
  }
  self_ = *self;
  const auto bind = bind_for(self_.host);
  // An unlisted node learns its address when it joins, and is checked then.
  if (const auto needs = password_needs(config_, bind);
      needs.any() && config_.password.empty() && (*own || !options_.bind.empty())) {
    if (login_passwords().empty()) {
      return std::unexpected(node::unprotected(needs));
    }
    obstacle_ = "cannot bootstrap one: " + node::unprotected(needs).detail;
  }
  const auto settings = bootstrap_settings(config_);
  description_ = {.process = draw(),
                  .address = *own ? to_string(**own) : "",
                  .peer_port = self_.peer_port,
                  .http_port = self_.http_port,
                  .peers = peers_text(peers_),
                  .cluster = config_.cluster == kUnknownCluster
                                 ? derive_cluster_id(peers_, settings)
                                 : config_.cluster,
                  .has_password = !config_.password.empty(),
                  .obstacle = obstacle_,
                  .settings = settings};
  server_ = nullptr;
  return WaitingServer::open({net::Address{bind.clients, self_.resp_port},
                              {{bind.http, self_.http_port}, {bind.http, options_.probe_port}},
                              tls_options(config_),
                              config_.password,
                              description_.encode()},
                             reason_)
      .transform([this](auto server) { server_ = std::move(server); });
}

Result<PeerStart> PeerStarter::join(const PeerReport& target) {
  formation_ = formation_ ? formation_ : std::get<RunningNode>(target.answer).table.formation;
  const auto& cluster = std::get<RunningNode>(target.answer).settings;
  auto self = self_;
  if (self.host.empty()) {
    const bool binds_one = !options_.bind.empty() && !is_wildcard_host(options_.bind);
    self.host = binds_one ? options_.bind : local_address_towards(target.peer).value_or("");
  }
  const auto bind = bind_for(self.host);
  Joiner joiner({.target = to_string(target.peer), .retries = false}, NodeId(), options_.data,
                bind.peers, options_.environment);
  return read_settings(lasting_settings(cluster, cluster.nodes))
      .and_then([&](const ClusterConfig& config) { return joiner.admit(config, self, bind); })
      .and_then([&](const Admission& admission) {
        const auto settings = lasting_settings(cluster, {self});
        const auto lasts = check_no_recovery(target, admission.members);
        return lasts.and_then([&] { return finish(settings, self, false); })
            .transform([&](PeerStart start) {
              start.settings = settings;
              start.admission = admission;
              return start;
            });
      });
}

// A recovery changes the bootstrap id first and the member list last. In between, the cluster would
// admit this node under the id that it is about to remove.
Result<void> PeerStarter::check_no_recovery(const PeerReport& target, const MemberList& admission) {
  return Admin(target.peer).members().and_then([&](const MemberTable& table) -> Result<void> {
    const auto now = std::chrono::steady_clock::now();
    if (std::exchange(formation_, table.formation) != table.formation) {
      recovery_ends_by_ = now + kLongestRecovery;
    }
    if (now < recovery_ends_by_ && admission.recovery != formation_) {
      return fail(ErrorCode::kBusy, "it is being recovered");
    }
    return {};
  });
}

Result<PeerStart> PeerStarter::bootstrap(const std::vector<NodeConfig>& founders) const {
  auto self = self_;
  const auto own = std::ranges::find(peers_, client::Endpoint{self.host, self.resp_port});
  self.id = founders[static_cast<std::size_t>(own - peers_.begin())].id;
  auto cluster = config_;
  cluster.cluster = description_.cluster;
  const auto settings = lasting_settings(cluster, founders);
  spdlog::info("all peers are empty: bootstrapping a cluster of {} as node {}", description_.peers,
               self.id.value());
  return finish(settings, self, true).transform([&](PeerStart start) {
    start.settings = settings;
    return start;
  });
}

void PeerStarter::report_wait(const std::string& reason) {
  const auto now = std::chrono::steady_clock::now();
  if (std::exchange(reason_, reason) != reason || now - reported_at_ >= kWaitReminderInterval) {
    reported_at_ = now;
    server_->set_reason(reason);
    spdlog::warn("waiting: {}", reason);
  }
}

}  // namespace

Result<std::unique_ptr<store::Store>> PeerStart::open(const std::string& data,
                                                      const ClusterConfig& effective) const {
  const bool on_disk = effective.store != "mem";
  auto store = on_disk ? open_data_directory(data, effective) : store::open_mem();
  Result<void> saved;
  if (store && on_disk && !settings.empty()) {
    saved = replace_file(saved_settings_path(data), settings);
  }
  if (store && saved && admission) {
    saved = admission->save(**store).transform([&] { clear_removal_mark(data); });
  }
  return saved ? std::move(store) : std::unexpected(std::move(saved.error()));
}

Result<void> PeerStart::set_aside_if_dropped(const std::string& data) const {
  const auto says_so = [this](const PeerReport& report) {
    return has_dropped(report, config.cluster, node);
  };
  if (config.store == "mem" || !is_data_directory(data) ||
      std::ranges::none_of(ask_peers(peers), says_so)) {
    return {};
  }
  // The `cluster` setting may be wrong, and the directory that of another cluster.
  return inspect_directory(data).and_then([&](const DirectoryState& state) -> Result<void> {
    if (!state.identity || state.identity->cluster != config.cluster ||
        state.identity->node != node) {
      return {};
    }
    return set_aside_removed(data, node).transform([] {
      spdlog::warn("start this node again to join the cluster under a new id");
    });
  });
}

Result<PeerStart> prepare_peer_start(const PeerStartOptions& options) {
  return parse_peers(options.peers.list, options.port).and_then([&](PeerList peers) {
    return PeerStarter(options, std::move(peers)).run();
  });
}

}  // namespace kvorum::app
