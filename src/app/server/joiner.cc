#include "app/server/joiner.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <chrono>
#include <cstdio>
#include <filesystem>
#include <ranges>
#include <thread>
#include <utility>

#include "access/users.h"
#include "app/common/config/trust.h"
#include "app/common/files.h"
#include "app/common/host/data_directory.h"
#include "app/server/peer_list.h"
#include "base/address.h"
#include "base/shown_text.h"
#include "client/endpoint.h"
#include "client/login.h"
#include "health/decode.h"
#include "net/listener.h"
#include "net/peers/prober.h"
#include "node/base/auth/peer_passwords.h"
#include "node/base/auth/protected_mode.h"
#include "node/base/cluster/forming.h"
#include "node/base/cluster/identity.h"
#include "node/base/cluster/membership.h"

namespace kvorum::app {
namespace {

constexpr Duration kProbeTimeout = 2s;
constexpr Duration kCheckTimeout = 500ms;  // of a start that needs no answer
constexpr Duration kAdmissionTimeout = 30s;
constexpr Duration kAdmissionPause = 200ms;

// Repeats the attempt while the cluster is busy with another change, or has no leader.
template <class Attempt>
auto with_retries(bool retries, const Attempt& attempt) {
  const auto deadline = std::chrono::steady_clock::now() + kAdmissionTimeout;
  std::string logged;
  while (true) {
    auto result = attempt();
    if (result || !retries || result.error().code != ErrorCode::kBusy ||
        std::chrono::steady_clock::now() >= deadline) {
      return result;
    }
    if (std::exchange(logged, result.error().detail) != result.error().detail) {
      // fmt::print() would throw if the reader of the log has exited.
      std::fputs(fmt::format("kvorum: waiting to join: {}\n", printable(logged)).c_str(), stderr);
    }
    std::this_thread::sleep_for(kAdmissionPause);
  }
}

bool goes_down(Admin& admin, NodeId node) {
  const auto deadline = std::chrono::steady_clock::now() + kDetectionTimeout;
  while (std::chrono::steady_clock::now() < deadline) {
    const auto table = admin.members();
    if (const auto* row = table ? table->find(node) : nullptr; table && (!row || !row->up)) {
      return true;
    }
    std::this_thread::sleep_for(kAdmissionPause);
  }
  return false;
}

}  // namespace

std::string shared_config(ClusterConfig config, const NodeConfig& self) {
  config.level = config.main.leaderless() ? ClusterConfig().level : config.level;
  config.main = main_keyspace();  // these matter only at bootstrap
  config.password.clear();        // group 0 has it
  config.tls_key.clear();         // each node has its own
  config.tls_ca.clear();
  config.nodes = {self};
  return format_config(config);
}

Result<void> Admission::save(store::Store& store) const {
  store::Batch batch;
  batch.sync = true;
  batch.operations.push_back(node::put_members(members));
  batch.operations.push_back(node::put_admission_passwords(peer_passwords));
  return store.write({&batch});
}

Joiner::Joiner(JoinFlags flags, NodeId node, std::string data, std::string bind,
               Environment environment)
    : flags_(std::move(flags)),
      node_(node),
      data_(std::move(data)),
      bind_(std::move(bind)),
      environment_(std::move(environment)),
      target_(parse_endpoint(flags_.target, client::Endpoint().port, "--join")),
      admin_(target_.value_or(client::Endpoint())) {}

Result<ClusterConfig> Joiner::fetch_settings() {
  return with_retries(flags_.retries, [this] { return admin_.call({"KV.MEMBERS", "SETTINGS"}); })
      .transform_error([this](const Error& error) {
        return Error{ErrorCode::kIo,
                     fmt::format("cannot join {}: {}", flags_.target, error.detail)};
      })
      .and_then(
          [this](const wire::Reply& reply) { return parse_config(reply.text, flags_.target); });
}

Result<ClusterConfig> Joiner::load_settings(const std::string& path) {
  std::error_code unreadable;
  const bool saved = std::filesystem::exists(settings_path(), unreadable);
  if (!target_) {
    return std::unexpected(target_.error());
  }
  if (path.empty() && saved && !is_data_directory(data_)) {
    return fail(
        ErrorCode::kConfig,
        "{} is in use, and is not the data directory of a single node; choose an empty directory",
        data_);
  }
  has_own_settings_ = !path.empty();
  const bool fetches = path.empty() && !saved;
  auto config = fetches ? fetch_settings()
                        : load_config(path.empty() ? settings_path() : path, environment_, false);
  if (config && fetches) {
    const bool lacks_tls = !config->tls.empty() && !environment_.source("tls") &&
                           !environment_.source("tls_certificate");
    if (lacks_tls || (!config->peer_secret.empty() && !environment_.source("peer_secret"))) {
      return fail(ErrorCode::kConfig,
                  "the cluster authenticates its nodes: give --config a cluster.toml with this "
                  "node's `{}` file, or set {}",
                  lacks_tls ? "tls" : "peer_secret",
                  variable_name(lacks_tls ? "tls_certificate" : "peer_secret_file"));
    }
    fetched_ = *config;
    config = parse_config(format_config(*fetched_), flags_.target, environment_, false);
  }
  if (config) {
    trust_nodes(*config);
  }
  return config;
}

// A node that the file does not list has the ports of its first node, shifted by --port.
Result<NodeConfig> Joiner::describe_self(const ClusterConfig& config) const {
  const auto* listed = !has_own_settings_ ? nullptr : config.find(node_);
  const auto& pattern = listed != nullptr ? *listed : config.nodes.front();
  auto shifted = with_client_port(pattern, flags_.port.value_or(pattern.resp_port));
  if (!shifted) {
    return fail(ErrorCode::kConfig, "--port {} leaves no room for the node's other ports",
                flags_.port.value_or(0));
  }
  auto self = *shifted;
  self.id = node_;
  const bool binds_one = !bind_.empty() && !is_wildcard_host(bind_);
  if (!flags_.host.empty()) {
    self.host = flags_.host;
  } else if (listed == nullptr ||
             (NodeAddress{self.host}.is_loopback() && !NodeAddress{target_->host}.is_loopback())) {
    const auto host = binds_one ? bind_ : local_address_towards(*target_);
    self.host = host ? *host : stored_host(config).value_or(self.host);
  }
  return self;
}

// The target may be down, long gone, or another cluster by now, so a member goes by its stored
// list. Only a cluster that never had a second node must not start beside it.
Result<void> Joiner::check_same_cluster(const store::Store& store,
                                        const ClusterConfig& config) const {
  const auto formation = node::read_formation(store).value_or(Formation());
  const auto list = node::read_members(store).value_or(MemberList());
  const auto theirs = Admin(client::Options{{*target_}, kCheckTimeout, kCheckTimeout}).members();
  const bool alone = list.version == 0 ? config.nodes.size() == 1
                                       : list.members.size() == 1 && !list.has_changed();
  const bool differs = theirs && formation && theirs->formation && theirs->formation != formation;
  if (alone && (differs || !theirs)) {
    return fail(ErrorCode::kIdentity,
                "{} holds a cluster of its own, which cannot be merged into another. Start it "
                "without --join to serve its data, or give --data a new directory to join",
                data_);
  }
  if (differs) {
    spdlog::warn("{} answers as another cluster, so this node contacts its stored members",
                 flags_.target);
  }
  return {};
}

std::optional<std::string> Joiner::stored_host(const ClusterConfig& config) const {
  if (config.store == "mem" || !is_data_directory(data_)) {
    return std::nullopt;
  }
  const auto store = peek_data_directory(data_, config);
  if (!store) {
    return std::nullopt;  // open() reports the cause
  }
  const auto identity = node::read_identity(**store).value_or(std::nullopt);
  const auto list = node::read_members(**store).value_or(MemberList());
  const auto* member = identity ? list.find(identity->node) : nullptr;
  return member == nullptr ? std::nullopt : std::optional(member->address.host);
}

Result<void> Joiner::check_settings(const ClusterConfig& config) {
  return fetch_settings().and_then([&](const ClusterConfig& theirs) -> Result<void> {
    if (theirs.cluster != config.cluster) {
      return fail(ErrorCode::kConfig,
                  "{} belongs to cluster {:016x}, but the configuration is for cluster {:016x}: "
                  "copy cluster.toml from a member",
                  flags_.target, theirs.cluster.value(), config.cluster.value());
    }
    if (theirs.max_value_bytes != config.max_value_bytes) {
      return fail(ErrorCode::kConfig, "the cluster's max_value_bytes is {}, and this node's {}",
                  theirs.max_value_bytes, config.max_value_bytes);
    }
    const bool secured = !config.tls.empty() || !config.peer_secret.empty();
    if (!secured && theirs.tls_required && !(theirs.tls.empty() && theirs.peer_secret.empty())) {
      return fail(ErrorCode::kConfig, "the cluster authenticates its nodes: set `{}`",
                  theirs.peer_secret.empty() ? "tls" : "peer_secret");
    }
    return {};
  });
}

Result<void> Joiner::check_members_reachable(const ClusterConfig& config) {
  const auto options = tls_options(config);
  const auto tls = options.is_on() && config.tls_required ? net::Tls::load(options) : nullptr;
  const auto table = tls.and_then([this](const auto&) { return admin_.members(); });
  if (!table) {
    return std::unexpected(table.error());
  }
  for (const auto& member : table->members) {
    const bool via_target = member.id == table->node && member.address.is_loopback();
    const net::Address address{via_target ? target_->host : member.address.host,
                               member.address.peer_port};
    if (const auto failure = member.up ? net::probe_now(address, tls->get(), kProbeTimeout) : "";
        !failure.empty() && !goes_down(admin_, member.id)) {
      return fail(ErrorCode::kIo, "cannot connect to the peer port of node {} at {}: {}",
                  member.id.value(), join_host_port(address.host, address.port), failure);
    }
  }
  return {};
}

// The connection must arrive here, and not at another machine with that address.
Result<void> Joiner::check_reachable(const NodeConfig& self, const std::string& bind_peers) {
  net::Loop loop;
  net::Listener listener(loop);
  const auto probed = listener.open({bind_peers, self.peer_port}).and_then([&] {
    return admin_.call({"KV.MEMBERS", "PROBE", self.host, std::to_string(self.peer_port)});
  });
  if (!probed) {
    return fail(ErrorCode::kIo, "{}; check --host, --bind and the firewall", probed.error().detail);
  }
  bool arrived = false;
  listener.start([&](const net::Socket&) {
    arrived = true;
    loop.io().stop();
  });
  loop.io().run_for(kProbeTimeout);
  return arrived ? Result<void>()
                 : fail(ErrorCode::kIo,
                        "the cluster reaches another process at {}, not this node; check --host",
                        join_host_port(self.host, self.peer_port));
}

Result<std::vector<Bytes>> Joiner::fetch_peer_passwords(const ClusterConfig& config) {
  const auto reply =
      with_retries(flags_.retries, [this] { return admin_.call({"KV.MEMBERS", "PASSWORDS"}); });
  if (reply) {
    return reply->elements | std::views::transform(&wire::Reply::text) |
           std::ranges::to<std::vector>();
  }
  const auto login = client::find_login().value_or(std::nullopt);
  const bool needs_none = requires_peer_tls(config) || !config.password.empty() || !login ||
                          login->user == access::kDefaultUser;
  if (reply.error().code != ErrorCode::kNoPerm || !needs_none) {
    return std::unexpected(reply.error());
  }
  return login_passwords();
}

// A cluster without a password accepts every login of `default`.
Result<void> Joiner::check_protected(const ClusterConfig& config, const BindAddresses& bind) {
  const auto needs = password_needs(config, bind);
  const auto login = client::find_login().value_or(std::nullopt);
  return fetch_peer_passwords(config).and_then([&](const std::vector<Bytes>& passwords) {
    const bool login_counts = login && (!std::ranges::all_of(passwords, &Bytes::empty) ||
                                        (!needs.peers && login->user != access::kDefaultUser));
    return !needs.any() || !config.password.empty() || login_counts
               ? Result<void>()
               : std::unexpected(node::unprotected(needs));
  });
}

// Before the admission, because a member that cannot start would keep the version from rising.
Result<void> Joiner::check_version() {
  const auto reply = admin_.call({"KV.STATUS"});
  const auto version = reply ? status::decode_status(reply->text).node.cluster_version : 0;
  if (version != 0 && version < kOldestVersion) {
    return fail(ErrorCode::kRefused,
                "{} runs cluster version {}, and this release can join only version {} or later. "
                "Upgrade the cluster first, or join with its release",
                flags_.target, version, kOldestVersion);
  }
  return {};
}

Result<Admission> Joiner::request_admission(const ClusterConfig& config, NodeConfig& self) {
  std::vector<std::string> args{"KV.MEMBERS",
                                "ADD",
                                self.host,
                                std::to_string(self.resp_port),
                                std::to_string(self.peer_port),
                                "VIA",
                                target_->host};
  if (self.id) {
    args.insert(args.end(), {"ID", std::to_string(self.id.value())});
  }
  return with_retries(flags_.retries, [&] { return admin_.call(args); })
      .and_then([&](const wire::Reply& reply) -> Result<MemberList> {
        auto list =
            reply.elements.size() == 2 ? decode_members(reply.elements[1].text) : std::nullopt;
        if (!list) {
          return fail(ErrorCode::kProtocol, "{} runs another release", flags_.target);
        }
        self.id = NodeId(static_cast<NodeId::rep>(reply.elements[0].integer));
        spdlog::info("joining the cluster as node {}, at {}", self.id.value(),
                     join_host_port(self.host, self.resp_port));
        return std::move(*list);
      })
      .and_then([&](const MemberList& list) {  // as a member's, they stay valid
        return fetch_peer_passwords(config).transform(
            [&](const auto& passwords) { return Admission{list, passwords}; });
      });
}

Result<void> Joiner::check_can_join(const ClusterConfig& config, const NodeConfig& self,
                                    const BindAddresses& bind) {
  return check_settings(config)
      .and_then([&] { return check_version(); })
      .and_then([&] { return check_protected(config, bind); })
      .and_then([&] { return check_members_reachable(config); })
      .and_then([&] { return check_reachable(self, bind.peers); });
}

Result<Admission> Joiner::admit(const ClusterConfig& config, NodeConfig& self,
                                const BindAddresses& bind) {
  return check_can_join(config, self, bind).and_then([&] {
    return request_admission(config, self);
  });
}

// The identity is written last, so an interrupted join is repeated, and gets the same id.
Result<void> Joiner::join(store::Store& store, const ClusterConfig& config, NodeConfig& self) {
  const bool on_disk = config.store != "mem";
  return request_admission(config, self).and_then([&](const Admission& admission) {
    return (fetched_ && on_disk ? replace_file(settings_path(), shared_config(*fetched_, self))
                                : Result<void>())
        .and_then([&] { return admission.save(store); });
  });
}

Result<std::unique_ptr<store::Store>> Joiner::open(const ClusterConfig& config, NodeConfig& self,
                                                   const BindAddresses& bind) {
  const bool on_disk = config.store != "mem";
  std::error_code ignored;
  const bool existed = std::filesystem::exists(data_, ignored) || ignored;
  const bool used = on_disk && is_data_directory(data_);
  Result<std::unique_ptr<store::Store>> store = used ? open_data_directory(data_, config) : nullptr;
  const auto identity = store.and_then([](const auto& opened) {
    return opened != nullptr ? node::read_identity(*opened) : std::optional<node::Identity>();
  });
  auto admitted = identity.and_then([&](const std::optional<node::Identity>& known) {
    if (known) {
      self.id = self.id ? self.id : known->node;
      return check_same_cluster(**store, config);
    }
    return check_can_join(config, self, bind).and_then([&] {
      if (!used) {
        store = on_disk ? open_data_directory(data_, config) : store::open_mem();
      }
      return store.and_then([&](const auto& opened) { return join(*opened, config, self); });
    });
  });
  if (admitted) {
    return store;
  }
  store = nullptr;
  if (!existed && is_data_directory(data_)) {
    std::filesystem::remove_all(data_, ignored);
  }
  return std::unexpected(std::move(admitted.error()));
}

}  // namespace kvorum::app
