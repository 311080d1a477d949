#include "net/server.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <csignal>
#include <utility>

#include "front/resp_front.h"
#include "model/command.h"
#include "net/peers/prober.h"
#include "net/server_impl.h"

namespace kvorum::net {
namespace {

constexpr Duration kLate = 20ms;  // of the timer
constexpr Duration kReadFirst = 1ms;

void write_log(const node::LogLine& line) {
  switch (line.level) {
    case node::LogLevel::kDebug:
      return spdlog::debug("{}", line.text);
    case node::LogLevel::kInfo:
      return spdlog::info("{}", line.text);
    case node::LogLevel::kWarn:
      return spdlog::warn("{}", line.text);
    case node::LogLevel::kError:
      return spdlog::error("{}", line.text);
  }
}

}  // namespace

FrontPort resp_port(Address address, const wire::RequestLimits& limits, node::Door door,
                    std::string plain_refusal) {
  return {std::move(address),
          [limits](Bytes& out) { return std::make_unique<front::RespFront>(limits, out); },
          "-ERR max number of clients reached\r\n",
          door,
          std::move(plain_refusal),
          {},
          true};
}

Server::Impl::Impl(ServerOptions options, node::ClientMemory& memory)
    : options_(std::move(options)),
      descriptors_(DescriptorLimit::raise_for(options_.max_clients)),
      guard_(loop_, memory, options_.output_patience, [this] { return list_sessions(); }),
      peers_(loop_, options_, descriptors_),
      fault_caller_(loop_, options_),
      tls_(
          loop_, options_.tls, [this] { return !links_.empty(); }, [this] { use_tls(); }),
      signals_(loop_.io()),
      timer_(loop_.io()),
      patience_(loop_.io()) {
  memory.set_limit(options_.client_memory_bytes);
  CHECK(options_.fronts.size() < ClientPort::kMaxPorts);
  const auto resp = resp_port(options_.clients, options_.requests, node::Door::kLogin,
                              "-ERR this port requires TLS: redis-cli needs --tls --cacert FILE, "
                              "and kvorum needs KVORUM_CACERT=FILE\r\n");
  for (std::size_t i = 0; i <= options_.fronts.size(); ++i) {
    clients_.push_back(
        std::make_unique<ClientPort>(loop_, options_, i == 0 ? resp : options_.fronts[i - 1], i,
                                     ClientPort::Shared{figures_, guard_, descriptors_}));
  }
  for (std::size_t i = 0; i < options_.io_threads; ++i) {
    channels_.push_back(
        std::make_unique<IoChannel>(loop_, [this](std::uint64_t key, Poller::Events events) {
          clients(node::ConnId(key)).on_ready(node::ConnId(key), events);
        }));
  }
  for (const auto& peer : options_.peers) {
    if (peer.node != options_.self) {
      links_.push_back(std::make_unique<PeerLink>(loop_, options_, peer, payloads_));
    }
  }
}

// Connections that are there keep what they began with.
void Server::Impl::use_tls() {
  const auto& tls = tls_.current();
  for (const auto& port : clients_) {
    port->set_tls(tls != nullptr && tls->has_clients() ? tls : nullptr);
  }
  if (node_ != nullptr) {
    use_peer_credentials();
  }
}

void Server::Impl::use_peer_credentials() {
  credentials_ = std::make_shared<const PeerCredentials>(tls_.current(), options_.tls.required,
                                                         options_.cluster, node_->peer_passwords(),
                                                         node_->outdated_passwords());
  for (const auto& link : links_) {
    link->set_credentials(credentials_);
  }
  peers_.set_credentials(credentials_);
  fault_caller_.set_credentials(credentials_);
}

Result<void> Server::Impl::open() {
  if (auto loaded = tls_.load(); !loaded) {
    return loaded;
  }
  if (descriptors_.max_clients() < options_.max_clients) {
    options_.max_clients = descriptors_.max_clients();
    spdlog::warn("the open-file limit is {}, so at most {} clients can connect",
                 descriptors_.files(), options_.max_clients);
  }
  figures_.limit = std::min(options_.max_clients, ClientPort::kMaxClients);
  return {};
}

Result<void> Server::Impl::listen() {
  for (const auto& port : clients_) {
    if (auto opened = port->open(); !opened) {
      return opened;
    }
  }
  return peers_.open();
}

PeerLink* Server::Impl::link(NodeId node) {
  const auto at = std::find_if(links_.begin(), links_.end(),
                               [node](const auto& link) { return link->node() == node; });
  return at == links_.end() ? nullptr : at->get();
}

void Server::Impl::pause(bool on) {
  for (const auto& port : clients_) {
    port->pause(on);
  }
}

PeerHello Server::Impl::hello() const {
  PeerHello hello;
  hello.cluster = options_.cluster;
  hello.node = options_.self;
  hello.incarnation = options_.incarnation;
  hello.wall_ms = Loop::now().wall.value();
  hello.max_value_bytes = options_.requests.bulk_bytes;
  node_->greet(hello);
  return hello;
}

int Server::Impl::run(node::Node& node, node::Disk& disk) {
  node_ = &node;
  use_peer_credentials();
  // Completions that nobody will hear of any more stay in the loop, which outlives the threads.
  const auto deliver = [this](std::vector<node::DiskDone> done) {
    asio::post(loop_.io(), [this, done = std::move(done)]() mutable {
      loop_.schedule_turn();
      for (auto& one : done) {
        node_->step(std::move(one), Loop::now());
      }
    });
  };
  DiskThread thread(disk, deliver);
  node::Disk reading(disk.store());
  DiskThread fetcher(reading, deliver);
  node::Disk ingesting(disk.store());
  DiskThread ingester(ingesting, deliver);
  ingester_ = &ingester;
  disk_ = &thread;
  fetcher_ = &fetcher;
  loop_.on_turn([this] { turn(); });
  if (options_.handle_signals) {
    watch_signals();
  }
  for (std::size_t i = 0; i < channels_.size(); ++i) {
    channels_[i]->start(i + 1);
  }
  guard_.start();
  peers_.start(
      node, [this] { return hello(); }, [this](NodeId id) { return link(id); });
  for (const auto& link : links_) {
    link->start(node, [this] { return hello(); });
  }
  loop_.schedule_turn();
  loop_.io().run();
  std::ranges::for_each(channels_, &IoChannel::stop);
  if (options_.handle_signals) {  // the store has yet to close
    signals_.remove(SIGHUP);
    std::signal(SIGHUP, SIG_IGN);
  }
  return exit_code_;
}

// The first write raises the data directory to kOldestVersion, which an older program cannot open.
// So it waits until no member has turned out to be running an older cluster.
bool Server::Impl::awaits_members() {
  for (const auto& link : links_) {
    if (const auto version = link->outdated_version()) {
      spdlog::critical(
          "node {} runs cluster version {}, and this release can join only version {} or later. "
          "The data directory is unchanged. Either upgrade one release at a time, and start or "
          "remove missing members so that the version can rise, or stop all nodes and then start "
          "them with this release",
          link->node().value(), *version, kOldestVersion);
      exit_code_ = 1;
      loop_.io().stop();
      return true;
    }
  }
  options_.checks_members = !std::ranges::all_of(links_, &PeerLink::was_tried);
  return options_.checks_members;
}

// A handshake may show that this node was removed, or runs on an older copy of its disk, and would
// lose the leaderless writes that it acknowledges. Until then, clients wait in the listen queue.
void Server::Impl::accept_clients_when_due() {
  if (accepts_clients_ || shutting_down_) {
    return;
  }
  accepts_clients_ = std::ranges::any_of(links_, &PeerLink::is_up) ||
                     std::ranges::all_of(links_, &PeerLink::was_tried);
  if (!accepts_clients_) {
    return;
  }
  for (const auto& port : clients_) {
    port->start(*node_, channels_);
  }
}

// All input of this turn is with the node: collects the effects and sends them on their ways.
void Server::Impl::turn() {
  if (options_.checks_members && awaits_members()) {
    return;
  }
  std::ranges::for_each(channels_, &IoChannel::begin_turn);
  for (const auto& port : clients_) {
    port->begin_turn();
  }
  out_.clear();
  node_->drain(out_, Loop::now());
  stop_reading_when_due();
  for (const auto& line : out_.log) {
    write_log(line);
  }
  if (!out_.fatal.empty()) {
    // Nothing is flushed: replies of this turn may rest on what just failed.
    spdlog::critical("{}", out_.fatal);
    exit_code_ = 1;
    return loop_.io().stop();
  }
  disk_->push(out_.disk);
  fetcher_->push(out_.fetches);
  ingester_->push(out_.checkpoints);
  if (out_.peer_passwords_changed) {
    use_peer_credentials();
    if (!credentials_->accepts_plain_text()) {
      std::ranges::for_each(links_, &PeerLink::end_plain_text);
      peers_.close_plain_text();
    }
  }
  apply_faults();
  for (const auto& target : out_.probes) {
    probe(loop_, {target.host, target.port}, nullptr, options_.handshake_timeout,
          [this, conn = target.conn](const std::string& failure) {
            node_->probed(conn, failure, Loop::now());
            loop_.schedule_turn();
          });
  }
  // Before sending, so that an older program receives no entry of a newer cluster version.
  for (const auto id : out_.parted) {
    link(id)->part();
    peers_.close(id);
  }
  send_messages();
  if (out_.peers) {
    apply_peers(*out_.peers);
  }
  if (out_.removed && !shutting_down_) {
    spdlog::warn("this node was removed from the cluster");
    begin_shutdown();
  }
  if (out_.greet_again) {
    peers_.close_all();
  }
  accept_clients_when_due();
  flush_clients();
  arm_timer(out_.wake_at);
}

void Server::Impl::flush_clients() {
  std::ranges::for_each(clients_, &ClientPort::flush);
  guard_.end_turn();
  if (shutting_down_ && node_->idle() && std::ranges::all_of(clients_, &ClientPort::all_sent) &&
      std::ranges::none_of(links_, &PeerLink::is_delivering)) {
    loop_.io().stop();
  }
  std::ranges::for_each(channels_, &IoChannel::end_turn);
}

std::vector<ClientSession*> Server::Impl::list_sessions() const {
  std::vector<ClientSession*> sessions;
  for (const auto& port : clients_) {
    port->list_sessions(sessions);
  }
  return sessions;
}

void Server::Impl::apply_peers(const std::vector<node::PeerRoute>& routes) {
  for (auto& old : links_) {
    if (std::ranges::count(routes, old->node(), &node::PeerRoute::node) == 0) {
      peers_.close(old->node());
      old->retire();
      retired_.push_back(std::move(old));
    }
  }
  std::erase(links_, nullptr);
  for (const auto& route : routes) {
    std::vector<Address> addresses;
    for (const auto& address : route.addresses) {
      addresses.push_back({address.host, address.peer_port});
    }
    if (auto* const known = link(route.node)) {
      known->set_addresses(std::move(addresses));
      continue;
    }
    auto& added = *links_.emplace_back(
        std::make_unique<PeerLink>(loop_, options_, Peer{route.node, {}}, payloads_));
    added.set_addresses(std::move(addresses));
    added.set_credentials(credentials_);
    added.start(*node_, [this] { return hello(); });
  }
}

void Server::Impl::apply_faults() {
  if (out_.fault_rules) {
    for (const auto& link : links_) {
      link->set_faults(*out_.fault_rules);
    }
    peers_.close_cut();
    Duration disk{};
    Duration clock{};
    auto rate = ScaledClock::kFullRate;
    for (const auto& rule : *out_.fault_rules) {
      disk = rule.kind == FaultKind::kDisk ? rule.delay : disk;
      clock = rule.kind == FaultKind::kClock ? rule.delay : clock;
      rate = rule.kind == FaultKind::kRate ? rule.percent : rate;
    }
    disk_->slow(disk);
    fetcher_->slow(disk);
    ingester_->slow(disk);
    Loop::skew(clock);
    Loop::set_clock_rate(rate);
  }
  for (const auto& call : out_.fault_calls) {
    const auto* const to = link(call.to);
    fault_caller_.call(call, to == nullptr ? Address{} : to->address(),
                       [this](const node::FaultAnswer& answer) {
                         node_->fault_answered(answer, Loop::now());
                         loop_.schedule_turn();
                       });
  }
}

void Server::Impl::send_messages() {
  // Queries go first: a long reply has to arrive before the log entry that it belongs to.
  for (const auto& query : out_.queries) {
    if (auto* const to = link(query.to)) {
      to->send(query);
    }
  }
  for (const auto& [partition, message] : out_.messages) {
    if (auto* const to = link(message.to)) {
      to->send(partition, message);
    }
  }
  for (const auto& forward : out_.forwards) {
    if (auto* const to = link(forward.to)) {
      to->send(forward);
    }
  }
  for (auto& message : out_.leaderless) {
    if (auto* const to = link(message.to)) {
      to->send(message);
    }
    if (message.rows.bytes().size() > wire::kPartBytes) {
      message.rows.take_bytes();  // before the next one is copied
    }
  }
  for (const auto& answer : out_.answers) {
    if (auto* const to = link(answer.to)) {
      to->send(answer);
    }
  }
  for (const auto& link : links_) {
    link->flush();
  }
}

// The timer is only ever moved forward in time: one that rings too early costs less than moving it
// every turn.
void Server::Impl::arm_timer(Instant wake_at) {
  wake_at_ = wake_at;
  if (wake_at_ >= armed_) {
    return;
  }
  armed_ = wake_at_;
  timer_.expires_after(armed_ - Loop::now().mono);
  timer_.async_wait([this](const ErrorOf& cancelled) {
    if (!cancelled) {
      on_timer();
    }
  });
}

void Server::Impl::on_timer() {
  armed_ = Instant::max();
  const auto now = Loop::now();
  if (now.mono < wake_at_) {
    read_first_ = false;
    return arm_timer(wake_at_);
  }
  // What others said while this process was kept from reading lies in the sockets: it is read
  // first, so that nobody is taken for silent.
  if (now.mono - wake_at_ >= kLate && !read_first_) {
    read_first_ = true;
    return arm_timer(now.mono + kReadFirst);
  }
  read_first_ = false;
  wake_at_ = Instant::max();
  loop_.schedule_turn();
  node_->tick(now);
}

void Server::Impl::watch_signals() {
  signals_.add(SIGTERM);
  signals_.add(SIGINT);
  signals_.add(SIGHUP);
  signals_.async_wait([this](const ErrorOf& cancelled, int signal) {
    if (cancelled) {
      return;
    }
    if (signal != SIGHUP) {
      begin_shutdown();
    } else {
      tls_.reload();
    }
    watch_signals();
  });
}

// A second request stops at once.
void Server::Impl::begin_shutdown() {
  if (shutting_down_) {
    return loop_.io().stop();
  }
  shutting_down_ = true;
  spdlog::info("shutting down");
  for (const auto& port : clients_) {
    port->stop_accepting();
  }
  node_->begin_shutdown(Loop::now());
  stop_reading_when_due();
  patience_.expires_after(node_->shutdown_delay() + options_.shutdown_patience);
  patience_.async_wait([this](const ErrorOf& cancelled) {
    if (!cancelled) {
      spdlog::warn("the graceful shutdown timed out; stopping anyway");
      loop_.io().stop();
    }
  });
  loop_.schedule_turn();
}

void Server::Impl::stop_reading_when_due() {
  if (shutting_down_ && node_->shutdown_delay() == 0s) {
    for (const auto& port : clients_) {
      port->stop_reading();
    }
  }
}

Server::Server(ServerOptions options)
    : impl_(std::make_unique<Impl>(std::move(options), memory())) {}
Server::~Server() = default;

Result<std::unique_ptr<Server>> Server::open(ServerOptions options) {
  return create(std::move(options)).and_then([](std::unique_ptr<Server> server) {
    return server->listen().transform([&server] { return std::move(server); });
  });
}

Result<void> Server::listen() { return impl_->listen(); }

Result<std::unique_ptr<Server>> Server::create(ServerOptions options) {
  std::unique_ptr<Server> server(new Server(std::move(options)));
  if (auto opened = server->impl_->open(); !opened) {
    return std::unexpected(opened.error());
  }
  return server;
}

std::uint16_t Server::client_port(std::size_t front) const { return impl_->clients(front).port(); }
std::uint16_t Server::peer_port() const { return impl_->peers().port(); }

int Server::run(node::Node& node, node::Disk& disk) { return impl_->run(node, disk); }
void Server::stop() { impl_->stop(); }

}  // namespace kvorum::net
