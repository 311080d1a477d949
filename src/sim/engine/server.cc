#include "sim/engine/server.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "node/base/auth/cluster_password.h"
#include "node/base/cluster/membership.h"
#include "node/replication/leaderless/stored_records.h"
#include "sim/engine/chance.h"
#include "sim/engine/cluster.h"

namespace kvorum::sim {
namespace {

constexpr std::int64_t kIngestSlowness = 5;  // compared with a write to the log
constexpr ClusterId kCluster{7};
constexpr Duration kWakeUp = std::chrono::microseconds(3);  // from an arrival to its turn
constexpr Duration kScriptTimeout = std::chrono::milliseconds(100);
constexpr Duration kSliceCost = std::chrono::microseconds(500);  // of a turn with suspended work
constexpr Duration kTurnCost = std::chrono::microseconds(5);     // of a turn
constexpr Duration kInputCost = std::chrono::nanoseconds(500);   // of each input in it
constexpr Duration kStopPatience = 5s;

node::Options node_options(const Options& from, NodeId self, const node::Identity& identity,
                           std::uint64_t seed, const store::Store& store) {
  node::Options options;
  options.cluster = identity.cluster;
  options.self = self;
  options.incarnation = identity.incarnation;
  options.boot = identity.boot;
  options.may_vote = identity.may_vote;
  for (std::uint32_t id = 1; id <= founders_of(from); ++id) {
    options.members.emplace_back(id);
  }
  options.addresses[self] = address_of(self);
  options.redis_cluster_port =
      from.cluster_clients + from.scan_clients > 0 || redirects_clients(from)
          ? cluster_port_of(self)
          : std::uint16_t{0};
  options.preview = from.preview != 0;
  options.zone = zone_of(from, self);
  options.faults = from.corrupt_ms > 0;
  options.main.partitions = static_cast<std::uint32_t>(from.partitions);
  options.main = from.main.value_or(options.main);
  options.read_level = from.read_level;
  options.seed = seed;
  options.election_timeout = std::chrono::milliseconds(from.election_ms);
  options.heartbeat = std::chrono::milliseconds(from.heartbeat_ms);
  options.request_timeout = std::chrono::milliseconds(from.request_timeout_ms);
  options.script_timeout = kScriptTimeout;
  options.work_slice = std::chrono::microseconds(from.slice_us);
  options.series_part_bytes = static_cast<std::size_t>(from.part_bytes);
  options.checkpoint_interval = std::chrono::milliseconds(from.checkpoint_ms);
  options.log_keep_bytes = static_cast<std::uint64_t>(from.log_keep_kb) << 10;
  options.journal_bytes = static_cast<std::size_t>(from.log_keep_kb) << 10;
  options.large_record_bytes = static_cast<std::size_t>(from.large_record_bytes);
  options.sync_interval = std::chrono::milliseconds(from.sync_ms);
  options.sync_idle_interval = 10 * options.sync_interval;
  options.hint_life = std::chrono::milliseconds(from.hint_life_ms);
  options.fence_after = std::chrono::milliseconds(from.fence_ms);
  options.vote_again_after = std::chrono::milliseconds(from.vote_again_ms);
  options.memory_budget = static_cast<std::size_t>(from.memory_budget);
  options.work_memory_divisor = static_cast<std::size_t>(from.work_memory_divisor);
  options.index_idle_timeout = std::chrono::milliseconds(from.index_idle_ms);
  options.index_slice_keys = static_cast<std::size_t>(from.index_slice_keys);
  options.key_memory_limit = key_limit_of(from, self);
  options.kv.max_value_bytes = static_cast<std::size_t>(from.max_value_kb) << 10;
  options.write_window_bytes = static_cast<std::size_t>(from.write_window_kb) << 10;
  options.unwritten_bytes = static_cast<std::size_t>(from.unwritten_kb) << 10;
  options.ingest_bytes = 200;  // so that checkpoints take both paths
  options.rewrite_bytes = seed % 2 == 0 ? 100 : options.rewrite_bytes;
  options.kv.chunk_bytes = 50;  // so that short collections have many chunks
  if (from.password_ms > 0) {  // a new directory needs a password that its cluster has had
    const bool is_new = !node::read_password_setting(store).value_or(std::nullopt);
    options.password = simulated_password(is_new ? 0 : seed % kSimulatedPasswords);
    options.password_needs.peers = true;
    options.plain_user = "default";  // the clients skip the login
    for (std::uint64_t number = 0; number < kSimulatedPasswords; ++number) {
      options.login_passwords.push_back(simulated_password(number));
    }
  }
  return options;
}

bool has_suspended_work(const node::Node& node, const ServerHost& host) {
  for (const auto id : host.main_partitions()) {
    if (const auto* machine = node.machine(id); machine != nullptr && machine->is_locked()) {
      return true;
    }
  }
  return false;
}

}  // namespace

const Keyspace* placed_keyspace(const KeyspaceTable& table, PartitionId id) {
  const auto found =
      std::ranges::find_if(table.keyspaces, [id](const Keyspace& one) { return one.has(id); });
  return found != table.keyspaces.end() && found->is_placed() ? &*found : nullptr;
}

Server::Chances::Chances(std::uint64_t seed, NodeId id)
    : incarnations(chance_of(seed, "incarnation", id.value())),
      boots(chance_of(seed, "boot", id.value())),
      disks(chance_of(seed, "disk delay", id.value())),
      fetches(chance_of(seed, "fetch delay", id.value())),
      ingests(chance_of(seed, "ingest delay", id.value())),
      crashes(chance_of(seed, "what a crash leaves", id.value())),
      turns(chance_of(seed, "order in a turn", id.value())) {}

Server::Server(NodeId id, const Options& options, EventQueue& events, Trace& trace,
               ServerHost& host)
    : id_(id),
      options_(options),
      events_(events),
      trace_(trace),
      host_(host),
      chances_(options.seed, id),
      store_(std::make_unique<SimStore>()),
      in_service_(id.value() <= founders_of(options)),
      runs_last_release_(events.now() < Instant(1ms * options.upgrade_ms)) {
  auto clocks = chance_of(options.seed, "clock", id.value());
  const auto spread = [&clocks](std::int64_t limit) {
    return static_cast<std::int64_t>(clocks.below(2 * static_cast<std::uint64_t>(limit) + 1)) -
           limit;
  };
  const auto drift = spread(options.drift_ppm);
  clock_ = Clock(drift, spread(options.offset_ms));
  incarnation_ = Incarnation(chances_.incarnations.next() | 1);
}

Server::~Server() = default;

void Server::admit(MemberList list) {
  joined_ = std::move(list);
  in_service_ = true;
}

void Server::start() {
  CHECK(!running(), "the server runs already");
  trace_.event(events_.now(), "start", id_.value());
  if (const auto whole = store_->look_over(); !whole) {
    trace_.text(events_.now(), "refuses", id_.value(), to_string(whole.error()));
    return host_.exited(id_, true);
  }
  if (joined_.version != 0 && node::read_members(*store_).value_or(MemberList()).version == 0) {
    store::Batch batch;
    batch.operations.push_back(node::put_members(joined_));
    CHECK(store_->write({&batch}).has_value(), "a store in memory cannot refuse a member list");
  }
  const auto identity =
      node::identify(*store_, kCluster, id_, incarnation_, std::exchange(is_copy_new_, false));
  CHECK(identity.has_value(), "a store in memory cannot refuse an identity");
  if (runs_on_copy_ && identity->incarnation != incarnation_) {
    incarnation_ = identity->incarnation;
    runs_on_copy_ = false;
  }
  auto options = node_options(options_, id_, *identity, chances_.boots.next(), *store_);
  if (lists_alone_) {
    options.members = {id_};
  }
  options.observer = observer_;
  options.write_archive = options_.fenced_writes != 0 ? &archive_ : nullptr;
  options.init = options_.spares == 0 || (joined_.version == 0 && !wiped());
  clock_.set_rate(ScaledClock::kFullRate, events_.now());
  auto opened = open_node(options);
  if (!opened && opened.error().code == ErrorCode::kIdentity) {
    retire();
    return host_.exited(id_, false);
  }
  CHECK(opened.has_value(), "{}", to_string(opened.error()));
  node_ = std::move(*opened);
  const auto deliver = [this](std::vector<node::DiskDone> done) {
    short_scans_.on_done(done);
    for (auto& one : done) {
      take(std::move(one));
    }
  };
  disk_ =
      std::make_unique<SimDisk>(events_, *store_, options_, Prng(chances_.disks.next()), deliver);
  fetcher_ =
      std::make_unique<SimDisk>(events_, *store_, options_, Prng(chances_.fetches.next()), deliver);
  ingester_ =
      std::make_unique<SimDisk>(events_, *store_, options_, Prng(chances_.ingests.next()), deliver);
  slow_disk(disk_factor_);
  schedule(events_.now() + kWakeUp);
}

// The cause of a short scan has passed when the node is started again.
Result<std::unique_ptr<node::Node>> Server::open_node(const node::Options& options) {
  store_->shorten_scans(short_scans_);
  for (bool is_second_attempt = false;; is_second_attempt = true) {
    short_scans_.begin_start(is_second_attempt);
    auto opened = node::Node::open(options, *store_, *this, clock_.now(events_.now()));
    if (!short_scans_.end_start(opened.has_value())) {
      return opened;
    }
    trace_.text(events_.now(), "refuses", id_.value(), to_string(opened.error()));
  }
}

void Server::crash(bool power) {
  trace_.event(events_.now(), power ? "power cut" : "kill", id_.value());
  ++epoch_;
  power_failures_ += power || !store_->healthy() ? 1 : 0;
  disk_->crash(chances_.crashes, power);
  disk_.reset();
  fetcher_.reset();
  ingester_.reset();
  node_.reset();
  inbox_.clear();
  held_.clear();
  out_.clear();
  touched_.clear();
  for (const auto& [conn, unused] : std::exchange(conns_, {})) {
    if (!power) {
      host_.hang_up(conn);
    }
  }
  stopping_ = hold_clients_ = frozen_ = false;
  scheduled_ = wake_at_ = stop_at_ = Instant::max();
}

void Server::stop() {
  if (!running() || stopping_) {
    return;
  }
  trace_.event(events_.now(), "stop", id_.value());
  stopping_ = true;
  stop_at_ = events_.now() + kStopPatience;
  node_->begin_shutdown(clock_.now(events_.now()));
  schedule(std::max(events_.now() + kWakeUp, busy_until_));
}

Instant Server::stopping_since() const { return stop_at_ - kStopPatience; }

void Server::wipe() {
  CHECK(!running(), "the disk of a server that is down");
  trace_.event(events_.now(), "wipe", id_.value());
  lost_ = std::exchange(store_, std::make_unique<SimStore>());
  wiped_at_ = events_.now();
  incarnation_ = Incarnation(chances_.incarnations.next() | 1);
}

void Server::use_copy(std::unique_ptr<SimStore> copy) {
  CHECK(!running(), "the disk of a server that is down");
  trace_.event(events_.now(), "older copy", id_.value());
  lost_ = std::exchange(store_, std::move(copy));
  wiped_at_ = events_.now();
  is_copy_new_ = runs_on_copy_ = true;
}

store::Store& Server::store_for_restore() {
  CHECK(node::identify(*store_, kCluster, id_, incarnation_).has_value(), "an empty store");
  return *store_;
}

void Server::unmount() {
  CHECK(!running() && !shelved_, "the disk of a server that is down, once");
  trace_.event(events_.now(), "unmount", id_.value());
  shelved_ = std::exchange(store_, std::make_unique<SimStore>());
  shelved_incarnation_ = std::exchange(incarnation_, Incarnation(chances_.incarnations.next() | 1));
}

void Server::mount() {
  CHECK(!running() && shelved_, "the disk of a server that is down");
  trace_.event(events_.now(), "mount", id_.value());
  store_ = std::move(shelved_);
  incarnation_ = shelved_incarnation_;
}

void Server::list_alone(bool alone) {
  CHECK(!running(), "the configuration of a server that is down");
  lists_alone_ = alone;
  store_ = std::make_unique<SimStore>();
  incarnation_ = Incarnation(chances_.incarnations.next() | 1);
}

void Server::slow_disk(std::int64_t factor) {
  disk_factor_ = factor;
  if (disk_) {
    disk_->slow(factor);
    fetcher_->slow(factor);
    ingester_->slow(kIngestSlowness * factor);
  }
}

void Server::stall_disk(bool on) {
  if (disk_) {
    disk_->stall(on);
    fetcher_->stall(on);
    ingester_->stall(on);
  }
}

void Server::freeze(bool on) {
  thawed_ = frozen_ && !on;
  frozen_ = on && running();
  if (!frozen_ && running()) {
    schedule(std::max(events_.now() + kWakeUp, busy_until_));
  }
}

void Server::set_clock_rate(std::uint32_t percent) {
  clock_.set_rate(percent, events_.now());
  if (running() && wake_at_ != Instant::max()) {
    wake_at_ = clock_.true_time(out_.wake_at);
    schedule(std::max({wake_at_, events_.now(), busy_until_}));
  }
}

KeyspaceTable Server::table() const {
  return decode_keyspaces(node_->machine(kMetaPartition)->get(kKeyspacesRowKey).value_or(Bytes()))
      .value_or(KeyspaceTable());
}

// While a restarted node replays group 0, its stored copy of the table is the newer one.
Placement Server::placement(PartitionId id) const {
  const auto known =
      std::ranges::max(table(), node::read_keyspaces(store()).value_or(KeyspaceTable()), {},
                       &KeyspaceTable::version);
  const auto* keyspace = placed_keyspace(known, id);
  return keyspace != nullptr ? keyspace->placement : Placement();
}

PeerHello Server::hello() const {
  PeerHello hello;
  hello.cluster = kCluster;
  hello.node = id_;
  hello.incarnation = incarnation_;
  hello.wall_ms = clock_.now(events_.now()).wall.value();
  node_->greet(hello);
  if (runs_last_release_) {
    hello.program = std::max(hello.version, kOldestVersion);
  }
  return hello;
}

bool Server::meet(const Server& peer) {
  const auto passwords = node_->peer_passwords();
  if (std::ranges::find_first_of(passwords, peer.node().peer_passwords()) == passwords.end()) {
    return false;
  }
  const auto greeting = peer.hello();
  const auto known = hello().list.version;
  node_->meet(greeting);
  if (greeting.list.version > known) {
    schedule(std::max(events_.now() + kWakeUp, busy_until_));
  }
  return node_->objection(greeting).empty();
}

void Server::connected(NodeId peer, Bytes hello) { take(PeerUp{peer, std::move(hello)}); }
void Server::disconnected(NodeId peer) { take(PeerDown{peer}); }
void Server::packet(NodeId from, Bytes frames) { take(Packet{from, std::move(frames)}); }

void Server::link_state(NodeId peer, const LinkState& state) {
  if (running()) {
    node_->set_link_state(peer, state);
    events_.at(events_.now(), [this, epoch = epoch_] {  // it may be in the middle of its turn
      epoch == epoch_ ? schedule(std::max(events_.now() + kWakeUp, busy_until_)) : void();
    });
  }
}

void Server::moving(NodeId peer, Instant since) {
  if (running() && !frozen_) {
    const auto now = clock_.now(events_.now());
    node_->moving(peer, now.mono - (events_.now() - since), now);
  }
}

bool Server::is_late() { return running() && node_->is_late(clock_.now(events_.now())); }

void Server::take(Input input) {
  if (!running()) {
    return;
  }
  inbox_.push_back(std::move(input));
  schedule(std::max(events_.now() + kWakeUp, busy_until_));
}

void Server::schedule(Instant when) {
  if (frozen_ || when >= scheduled_) {
    return;
  }
  scheduled_ = when;
  events_.at(when, [this, when, epoch = epoch_] {
    if (epoch == epoch_ && scheduled_ == when) {
      scheduled_ = Instant::max();
      if (!frozen_) {
        turn();
      }
    }
  });
}

void Server::turn() {
  const auto now = clock_.now(events_.now());
  auto inputs = std::exchange(inbox_, {});
  defer_some(inputs);
  trace_.event(events_.now(), "turn", id_.value(), inputs.size());
  for (auto& input : inputs) {
    feed(input, now);
  }
  if (!hold_clients_) {
    for (auto& request : std::exchange(held_, {})) {
      feed_request(request.conn, request.bytes, now);
    }
  }
  // Timers and sockets that are ready together may come in either order.
  const bool rings = events_.now() >= wake_at_;
  const bool late = rings && !inputs.empty() && (thawed_ || chances_.turns.chance(1, 2));
  thawed_ = false;
  if (rings && !late) {
    node_->tick(now);
  }
  out_.clear();
  node_->drain(out_, now);
  for (const auto& line : out_.log) {
    trace_.text(events_.now(), "says", id_.value(), line.text);
  }
  host_.on_turn(id_, out_);
  if (!out_.fatal.empty()) {
    trace_.text(events_.now(), "fatal", id_.value(), out_.fatal);
    return exit(false);
  }
  count_output();
  disk_->push(out_.disk);
  fetcher_->push(out_.fetches);
  ingester_->push(out_.checkpoints);
  send_messages();
  reset_links();
  flush();
  if (out_.removed) {
    removed_ = true;
    stop();
  }
  const auto cost = (kTurnCost + kInputCost * static_cast<std::int64_t>(inputs.size())) * factor_;
  const bool yielded = out_.wake_at <= now.mono && has_suspended_work(*node_, host_);
  busy_until_ = events_.now() + cost + (yielded ? kSliceCost : Duration());
  wake_at_ = late ? events_.now() : clock_.true_time(out_.wake_at);
  if (stopping_ && (node_->idle() || events_.now() >= stop_at_)) {
    return exit(false);
  }
  const bool more = !inbox_.empty();
  inputs.clear();
  if (!more) {
    inbox_ = std::move(inputs);  // keeps its memory
  }
  schedule(std::max(more ? events_.now() : std::min(wake_at_, stop_at_), busy_until_));
}

void Server::reset_links() {
  for (std::uint32_t number = 1; number <= options_.nodes; ++number) {
    const NodeId id(number);
    const bool parts =
        std::ranges::count(out_.parted, id) > 0 ||
        (out_.peers && std::ranges::count(*out_.peers, id, &node::PeerRoute::node) == 0);
    if (id != id_ && (parts || out_.greet_again)) {
      host_.reset(id, id_);
    }
    if (id != id_ && parts) {
      host_.reset(id_, id);
    }
  }
}

// What is ready together need not be read together: now and then the peers' bytes or the clients'
// wait for the next turn.
void Server::defer_some(std::vector<Input>& inputs) {
  if (inputs.size() < 2 || !chances_.turns.chance(1, thawed_ ? 2 : 8)) {
    return;
  }
  const bool peers_wait = chances_.turns.chance(1, 2);
  const auto waits = [peers_wait](const Input& input) {
    const bool from_peer = std::holds_alternative<Packet>(input) ||
                           std::holds_alternative<PeerUp>(input) ||
                           std::holds_alternative<PeerDown>(input);
    return from_peer == peers_wait && !std::holds_alternative<node::DiskDone>(input);
  };
  const auto later = std::stable_partition(inputs.begin(), inputs.end(),
                                           [&](const Input& input) { return !waits(input); });
  inbox_.assign(std::make_move_iterator(later), std::make_move_iterator(inputs.end()));
  inputs.erase(later, inputs.end());
}

void Server::exit(bool disk_damaged) {
  crash(false);
  in_service_ = in_service_ && !removed_;
  host_.exited(id_, disk_damaged);
}

void Server::feed(Input& input, Now now) {
  if (auto* up = std::get_if<PeerUp>(&input)) {
    wire::FrameParser parser;
    parser.feed(up->hello);
    const auto frame = parser.next();
    CHECK(frame.has_value() && frame->has_value(), "a handshake that was just encoded");
    node_->peer_up(std::get<PeerHello>(**frame), now);
  } else if (const auto* down = std::get_if<PeerDown>(&input)) {
    node_->peer_down(down->peer, now);
  } else if (const auto* packet = std::get_if<Packet>(&input)) {
    feed_packet(packet->from, packet->frames, now);
  } else if (const auto* late = std::get_if<LateAppend>(&input)) {
    node_->step(late->from, kMetaPartition, late->message, now);
  } else if (const auto* opened = std::get_if<Connect>(&input)) {
    conns_.emplace(opened->conn, std::make_unique<Conn>());
    if (opened->door == node::Door::kCluster || options_.forwarding != 0) {
      conns_.at(opened->conn)->account = memory().open_account();
    }
    // A read waits for the new subscriptions of its host, which a liveness run must not time.
    const auto id = opened->conn.value();
    const bool is_apart = options_.liveness != 0 && id >= kFirstPubSubConn && id < kFirstResultConn;
    const bool skips_login = options_.password_ms > 0 && opened->door == node::Door::kLogin;
    node_->connect(opened->conn, is_apart ? "subscriber" : "client",
                   skips_login ? node::Door::kLocal : opened->door, now);
  } else if (const auto* room = std::get_if<Room>(&input)) {
    if (conns_.contains(room->conn)) {
      conns_.at(room->conn)->awaits_room = false;
      node_->room(room->conn, now);
    }
  } else if (auto* request = std::get_if<Request>(&input)) {
    if (hold_clients_) {
      held_.push_back(std::move(*request));
    } else {
      feed_request(request->conn, request->bytes, now);
    }
  } else if (const auto* closed = std::get_if<Disconnect>(&input)) {
    if (conns_.contains(closed->conn)) {
      close(closed->conn);
    }
  } else {
    node_->step(std::move(std::get<node::DiskDone>(input)), now);
  }
}

void Server::feed_packet(NodeId from, ByteView frames, Now now) {
  wire::FrameParser parser;
  parser.feed(frames);
  while (true) {
    auto frame = parser.next();
    if (!frame) {
      trace_.text(events_.now(), "garbage", id_.value(), to_string(frame.error()));
      return host_.reset(from, id_);
    }
    if (!*frame) {
      break;
    }
    if (auto* message = std::get_if<wire::PeerMessage>(&**frame)) {
      trace_.event(events_.now(), "message", id_.value(), from.value(),
                   static_cast<std::uint64_t>(message->message.type),
                   message->message.log_index.value());
      feed_message(from, *message, now);
    } else if (const auto* forward = std::get_if<Forward>(&**frame)) {
      trace_.event(events_.now(), "forward", id_.value(), from.value(), forward->runs->size());
      node_->step(*forward, now);
    } else if (auto* leaderless = std::get_if<dynamo::Message>(&**frame)) {
      trace_.event(events_.now(), "leaderless", id_.value(), from.value(),
                   static_cast<std::uint64_t>(leaderless->type), leaderless->rows.size());
      node_->step(std::move(*leaderless), now);
    } else if (const auto* query = std::get_if<Query>(&**frame)) {
      trace_.event(events_.now(), "query", id_.value(), from.value(), query->id);
      node_->step(*query, now);
    } else if (auto* answer = std::get_if<kvorum::Answer>(&**frame)) {
      trace_.event(events_.now(), "answer", id_.value(), from.value(), answer->id);
      node_->step(std::move(*answer), now);
    }
  }
  if (parser.buffered() > 0) {  // a length that was damaged: the rest of the frame never comes
    host_.reset(from, id_);
  }
}

void Server::feed_message(NodeId from, const wire::PeerMessage& sent, Now now) {
  if (table_delay_ == Duration() || sent.partition != kMetaPartition ||
      sent.message.type != raft::MessageType::kAppend) {
    return node_->step(from, sent.partition, sent.message, now);
  }
  events_.after(table_delay_, [this, late = LateAppend{from, sent.message}, epoch = epoch_] {
    epoch == epoch_ ? take(late) : void();
  });
}

void Server::count_output() {
  messages_sent_ += out_.messages.size() + out_.forwards.size() + out_.leaderless.size() +
                    out_.queries.size() + out_.answers.size();
  for (const auto& job : out_.disk) {
    const auto* write = std::get_if<node::WriteJob>(&job);
    disk_syncs_ += write != nullptr && write->batch.sync ? 1 : 0;
  }
}

}  // namespace kvorum::sim
