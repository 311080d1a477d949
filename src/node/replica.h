// The one Node there is: sessions above, partitions below. node.h has the idea,
// docs/architecture.md the drawing.
#pragma once

#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/prng.h"
#include "model/partitions.h"
#include "node/auth/login_log.h"
#include "node/auth/script_caller.h"
#include "node/auth/user_directory.h"
#include "node/cluster/faults.h"
#include "node/cluster/forming.h"
#include "node/cluster/metadata.h"
#include "node/cluster/queries.h"
#include "node/leaderless/leaderless.h"
#include "node/node.h"
#include "node/partition.h"
#include "node/session.h"
#include "node/stats/latency.h"
#include "node/stats/slow_log.h"
#include "node/users.h"
#include "node/version.h"

namespace kvorum::node {

// What a compare-and-set of the table answered.
class ChangeReply final : public ReplyWriter {
 public:
  bool took_effect() const { return took_effect_; }
  void status(ByteView) override {}
  void integer(std::int64_t value) override { took_effect_ = value != 0; }
  void bulk(ByteView) override {}
  void nil() override {}
  void put_error(const Error&) override { took_effect_ = false; }
  void array(std::size_t) override {}
  void map(std::size_t) override {}

 private:
  bool took_effect_ = false;
};

// Requests that change what later ones on their connection mean, whatever came before.
bool is_setting(Verb verb);
// Takes KV.AT, KV.CONTEXT, KV.IF and KV.RECEIPT off a command; they nest.
Result<void> unwrap(std::span<const ByteView>& args, Wrappers& around);
// KV.IF's condition becomes part of the command.
Result<void> condition(const Wrappers& around, Command& command);
// Of CLIENT SETNAME: as lines of CLIENT LIST have it among their words.
Result<void> check_client_name(ByteView name);
// Words as requests in the queue keep them; unpacked ones borrow their bytes.
Bytes pack(std::span<const ByteView> words);
std::vector<ByteView> unpack(ByteView packed);
// The command that such a request carries.
Command decoded(ByteView encoded);

class Replica final : public Node, private Partition::Host {
 public:
  Replica(const Options& options, Connections& connections);
  Result<void> restore(const store::Store& store, Now now);

  void connect(ConnId conn, ByteView address, Door door, Now now) override;
  void disconnect(ConnId conn) override;
  bool may_connect(ByteView address) const override;
  void request(ConnId conn, std::span<const ByteView> args, Now now) override;
  void room(ConnId conn, Now now) override;
  void reject(ConnId conn, const Error& error, bool close, Now now) override;
  void peer_up(const PeerHello& peer, Now now) override;
  void peer_down(NodeId peer, Now now) override;
  void moving(NodeId peer, Instant since, Now now) override;
  void step(NodeId from, PartitionId partition, const raft::Message& message, Now now) override;
  void step(const Forward& forward, Now now) override;
  void step(dynamo::Message message, Now now) override;
  void step(const Query& query, Now now) override;
  void step(Answer answer, Now now) override;
  Incarnation replica() const override { return leaderless_.replica(); }
  void greet(PeerHello& hello) const override;
  std::string objection(const PeerHello& peer) const override;
  const dynamo::Core* leaderless() const override { return &leaderless_.core(); }
  Result<void> fault(ByteView command, Now now) override;
  void fault_answered(const FaultAnswer& answer, Now now) override;
  void step(DiskDone done, Now now) override;
  void tick(Now now) override;
  void drain(Output& out, Now now) override;
  void begin_shutdown(Now now) override;
  bool idle() const override;
  const raft::Raft* group(PartitionId partition) const override;
  const kv::Machine* machine(PartitionId partition) const override;
  bool writes(PartitionId partition) const override;
  void add_peer_bytes(std::size_t sent) override { peer_bytes_ += sent; }

 private:
  struct Peer {
    bool up = false;
    PeerHello hello;  // the last one
    Instant up_since;
    Instant down_since;
  };

  // Partition::Host
  ReplyWriter& before_write(Partition& partition, ConnId conn) override;
  void after_write(Partition& partition, ConnId conn, std::uint64_t seq, Version version) override;
  void write_missed(ConnId conn) override;
  void wake(ConnId conn) override { woken_.push_back(conn); }
  void note(LogLevel level, std::string text) override;
  void each_read(ConnId conn, const VisitRead& visit) override;
  bool reaches_all() const override;
  void bridge(const Partition& partition) override;
  std::size_t memory_left() const override;
  bool disk_is_low() const override { return space_.low; }
  bool take_disk_room(std::uint64_t bytes) override;
  std::optional<WallMs> wall_of_most(const std::vector<NodeId>& nodes, Now now) override;
  std::optional<WallMs> guess_time(const std::vector<NodeId>& nodes, Now now) override;
  std::uint32_t cluster_version() const override { return version_; }
  bool may_write(std::uint32_t version) const override { return version <= version_; }

  // space.cc: what a full disk still takes
  void learn_space(const store::Space& space);
  bool has_room(const raft::Message& message);
  bool has_room(const dynamo::Message& message);
  bool takes_write(const Command& command) const;

  // memory.cc: values that are on the disk alone
  bool fetch_values(const Session& session, const OrderedRead& read, const Command& command);
  bool fetch_values(const Session& session, const Question& question);
  bool fetch_values(const Query& query);
  void fetched(const FetchDone& done);
  void tend_memory(Output& out);
  void evict(Output& out);
  bool is_above_budget() const;
  std::size_t memory_bytes() const;
  std::size_t cold_rows(const Keyspace& keyspace) const;

  // requests.cc: from a request to its place in the order
  void admit(Session& session, std::span<const ByteView> args, Instant arrived);
  void admit_command(Session& session, Verb verb, std::span<const ByteView> args, Instant arrived);
  void admit_later(Session& session);
  Result<void> place(const Session& session, const Command& command, Wrappers&& around,
                     Pending& pending) const;
  Result<void> place_ordered(const Keyspace& keyspace, const Command& command, Terms&& terms,
                             Pending& pending) const;
  Result<void> place_leaderless(const Keyspace& keyspace, const Command& command, Terms&& terms,
                                Wrappers&& around, Pending& pending) const;
  Result<Level> met_by(const Keyspace& keyspace, const std::optional<Level>& asked,
                       bool write) const;
  void enqueue(Session& session, Pending&& pending, const Command& command = {});
  void enqueue_now(Session& session, Pending&& pending, const Command& command);
  bool answer_at_once(Session& session, const Pending& pending, const Command& command);
  Result<Command> number(Session& session, std::span<const ByteView> args);
  Result<Parsed> understand(Session& session, std::span<const ByteView> args);
  Limits limits() const { return {.value_bytes = options_.kv.max_value_bytes}; }
  std::int64_t fresh_client();
  Result<Level> met_level(const Level& asked, bool write) const;

  // transaction.cc: MULTI, WATCH, EXEC
  Result<void> queue(Session& session, std::span<const ByteView> args);
  Result<Command> inside(Session& session, const Parsed& parsed, std::span<const ByteView> args);
  void complete(Session& session, Command& command);
  Result<Command> take_transaction(Session& session, bool logged);
  std::optional<Error> expire(Session& session, const WatchRequest& request);
  bool ready(Session& session, WatchRequest& request);
  void watch(Session& session, const Command& command, ReplyWriter& reply);
  void check_watched(Session& session);

  // order.cc: what may begin, what may be answered
  bool may_begin(Session& session, const Pending& pending);
  bool may_follow(Session& session, const Pending& ahead, const Pending& pending);
  bool may_write_behind(Session& session);
  std::size_t owed_at_once(Session& session);
  std::size_t value_bytes(PartitionId partition, const Command& command) const;
  bool has_room(Session& session);
  void begin(Session& session, Pending& pending, const Command& command);
  void begin_next(Session& session);
  bool is_first_ready(Session& session);
  void serve_first(Session& session);
  void advance(Session& session);
  void pop(Session& session);
  void note_answer(const Session& session, const Pending& pending);
  void note_get(bool found) { ++(found ? hits_ : misses_); }
  bool expire(Session& session);
  void sweep(Now now);

  // Of each kind of request (pending.h): begin() when its turn has come, an error refuses it;
  // ready() whether it can be answered; answer(); and expire() when its time is over, where no
  // error means that it will be ready, or ends by itself.
  //
  // ordered.cc
  bool waits_for_nothing(const Session& session, const OrderedRead& read);
  bool is_new_enough(const Session& session, const OrderedRead& read) const;
  Result<void> begin(Session& session, OrderedRead& read, const Command& command);
  bool ready(Session& session, const OrderedRead& read);
  void answer(Session& session, const OrderedRead& read);
  void answer(Session& session, const OrderedRead& read, const Command& command);
  std::optional<Error> expire(const Session& session, const OrderedRead& read);
  // Whether FLUSHALL in `chosen` empties `other`.
  static bool flushes_all(const Keyspace& chosen, const Keyspace& other);
  boost::container::small_vector<PartitionId, 4> places_of(const Session& session,
                                                           const OrderedWrite& write) const;
  Result<void> begin(Session& session, OrderedWrite& write, const Command& command);
  static bool ready(const Session&, const OrderedWrite&) { return false; }  // after_write() answers
  static void answer(Session&, const OrderedWrite&) {}
  std::optional<Error> expire(Session& session, const OrderedWrite& write);
  // order.cc, requests.cc
  static Result<void> begin(Session&, const Immediate&) { return {}; }
  static bool ready(const Session&, const Immediate&) { return true; }
  static std::optional<Error> expire(const Session&, const Immediate&) { return std::nullopt; }
  void answer(Session& session, const Refusal& refusal);
  static void answer(Session& session, const Unread& unread);

  // leaderless_order.cc
  bool read_at_once(Session& session, const LeaderlessOperation& read, const Command& command);
  static bool may_hold(const Pending& pending, const Command& command);
  void hold(const Session& session, Pending&& pending, const Command& command);
  void settle();
  bool write_at_once(Session& session, const LeaderlessOperation& write, const Command& command);
  Result<void> begin(Session& session, LeaderlessOperation& operation, const Command& command);
  bool ready(const Session&, const LeaderlessOperation& operation) {
    return leaderless_.done(operation.id);
  }
  void answer(Session& session, const LeaderlessOperation& operation);
  static std::optional<Error> expire(const Session&, const LeaderlessOperation&) {
    return std::nullopt;  // the core has its time-out
  }
  void leaderless_done(ConnId conn, std::uint64_t id);
  // leaderless_session.cc: what a session has seen of leaderless keyspaces
  static constexpr std::uint32_t kSessionsSince = 3;  // version of the cluster
  static constexpr std::uint32_t kCausalSince = 4;
  static Counts counts_of(const Session& session, const Terms& terms);
  WallMs clock_of(const Session& session, const Terms& terms) const;
  void note_read(Session& session, const Terms& terms, const dynamo::Row& row, WallMs now) const;
  std::string leaderless_token(const Session& session) const;
  static bool is_leaderless_token(ByteView text);
  Result<dynamo::Token> parse_leaderless_token(ByteView whole) const;
  void leaderless_receipt(Session& session, const LeaderlessOperation& operation,
                          std::span<const dynamo::Result> results, const Keyspace& keyspace);

  // ask.cc: what looks at rows of other nodes, too
  std::vector<NodeId> holders(const Keyspace& keyspace, PartitionId partition) const;
  bool holds(const Keyspace& keyspace, PartitionId partition) const;
  bool is_up(NodeId node) const;
  Result<void> begin(Session& session, Question& question, const Command& command);
  bool ready(const Session& session, const Question& question);
  void answer(Session& session, const Question& question);
  std::optional<Error> expire(const Session& session, Question& question);
  bool ready(const Session& session, const Asking&) { return queries_.settled(session.id); }
  std::optional<Error> expire(const Session& session, const Asking&);
  Result<void> ask_partitions(ConnId conn, const Keyspace& keyspace, const Command& command);
  void reply_search(const Keyspace& keyspace, const std::vector<Queries::Asked>& asked,
                    const Command& command, ReplyWriter& reply);
  std::optional<Error> reply_inside(const Keyspace& keyspace, const Question& question,
                                    const std::vector<Queries::Asked>& asked,
                                    const Command& command, ReplyWriter& reply);
  void read_inside(const Keyspace& keyspace, const std::vector<PartitionId>& partitions,
                   const Command& command, ReplyWriter& reply);
  Result<std::optional<Bytes>> look_inside(const Query& query);
  void send_answer(const Query& query, Result<Bytes> recorded);

  // lead.cc: leadership on request
  Result<void> begin(Session& session, const LeadRequest& request);
  void answer(Session& session, const LeadRequest& request);
  std::int64_t hand_over(const Query& query);
  // tell.cc: texts for other nodes' logs
  Result<std::vector<NodeId>> receivers(std::span<const ByteView> args) const;
  Result<void> begin(Session& session, SendRequest& request);
  void answer(Session& session, const SendRequest& request);
  void note_text(NodeId from, const Command& command);

  // verbs.cc: what the node answers by itself
  void answer(Session& session, const NodeCommand& command);
  Result<void> begin(Session& session, const FaultRequest& request);
  bool ready(const Session& session, const FaultRequest&) { return faults_.settled(session.id); }
  void answer(Session& session, const FaultRequest& request);
  std::optional<Error> expire(const Session& session, const FaultRequest&) {
    return faults_.abandon(session.id);
  }
  void hello(Session& session, std::span<const ByteView> args, ReplyWriter& reply);
  void begin_anew(Session& session, ReplyWriter& reply);
  void wait(const Session& session, std::span<const ByteView> args, ReplyWriter& reply);
  void select(Session& session, std::span<const ByteView> args, ReplyWriter& reply);
  void set_level(Session& session, std::span<const ByteView> args, ReplyWriter& reply);
  static void forget_seen(Session& session);
  void session_token(Session& session, std::span<const ByteView> args, ReplyWriter& reply);
  void where(const Session& session, std::span<const ByteView> args, ReplyWriter& reply);
  void conflicts(const Session& session, std::span<const ByteView> args, ReplyWriter& reply) const;
  void reply_receipt(const Session& session, ReplyWriter& reply) const;
  void reply_receipt(Receipt receipt, ReplyWriter& reply) const;

  bool is_open_to_network() const;
  std::vector<ByteView> security_warnings() const;

  // info.cc
  std::string status() const;

  // figures.cc: INFO, by sections
  struct Seen {  // by others
    ProcessFigures process;
    ClientFigures clients;
  };
  std::string info(std::span<const ByteView> sections) const;
  void tell_server(const Seen& seen, std::string& text) const;
  void tell_clients(const Seen& seen, std::string& text) const;
  void tell_memory(const Seen& seen, std::string& text) const;
  void tell_persistence(const Seen& seen, std::string& text) const;
  void tell_stats(const Seen& seen, std::string& text) const;
  void tell_replication(const Seen& seen, std::string& text) const;
  void tell_cpu(const Seen& seen, std::string& text) const;
  void tell_errors(const Seen& seen, std::string& text) const;
  void tell_keyspaces(const Seen& seen, std::string& text) const;
  void tell_node(const Seen& seen, std::string& text) const;

  // ready.cc: whether clients are served; if not, why, in a word
  bool may_vote() const;
  Result<void> check_quarantine(PartitionId id, bool whole_keyspace = false) const;
  const char* readiness(bool write) const;
  const char* leaderless_readiness(const Keyspace& keyspace, bool write) const;

  // keyspaces.cc: KV.KEYSPACE, and changes of the table
  void keyspace(std::span<const ByteView> args, ReplyWriter& reply) const;
  Result<std::unique_ptr<KeyspaceChange>> keyspace_change(Verb verb,
                                                          std::span<const ByteView> args) const;
  Result<KeyspaceTable> changed(const KeyspaceChange& change) const;
  Result<void> begin(Session& session, TableChange& change);
  void change_applied(Session& session, MetaChange& change);
  bool ready(const Session& session, const MetaChange& change) {
    return change.applied && queries_.settled(session.id);
  }
  void answer(Session& session, const TableChange& change);
  std::optional<Error> expire(const Session& session, const MetaChange& change);
  bool has_heard(const Query& query);
  void answer_held(Now now);
  void drop_partitions();
  void drop_requests(Session& session);
  Error no_keyspace() const;

  // users.cc: who a connection is, and what it may do
  const access::User* first_user(const Session& session) const;
  void enter(Session& session);
  void become(Session& session, const access::User* user);
  Result<void> log_in(Session& session, ByteView name, ByteView password, ByteView verb);
  void authenticate(Session& session, std::span<const ByteView> args, ReplyWriter& reply);
  Denial judge_now(const access::User& user, const Parsed& parsed,
                   std::span<const ByteView> args) const;
  Result<void> allow(Session& session, const Parsed& parsed, std::span<const ByteView> args);
  void log_denial(const Session& session, Denial::Reason reason, ByteView context,
                  std::string object);
  void log_refused(const Session& session);
  static ByteView login_name(std::span<const ByteView> args);
  Result<void> begin(Session& session, LoginRequest& request);
  bool ready(const Session&, const LoginRequest& request) { return request.due <= now_.mono; }
  void answer(Session& session, const LoginRequest& request) { answer(session, request.command); }
  static std::optional<Error> expire(const Session&, const LoginRequest&) { return std::nullopt; }
  void wake_logins();
  void audit(const Session& session, Verb verb, std::span<const ByteView> args);
  bool has_joined() const;
  Result<void> restore_users(const store::Store& store);
  void refresh_users();
  void tend_users();
  static bool has_made(const Session& session, std::uint64_t users_version);
  void revoke(Session& session);
  static bool is_users_change(Verb verb, std::span<const ByteView> args);
  Result<access::Users> changed(UsersChange& change) const;
  Result<void> begin(Session& session, UsersChange& change);
  bool ready(const Session& session, const UsersChange& change);
  std::optional<Error> expire(const Session& session, const UsersChange& change);
  std::string unaware(const Session& session);
  void answer(Session& session, const UsersChange& change);
  void acl(const Session& session, std::span<const ByteView> args, ReplyWriter& reply);
  void dry_run(std::span<const ByteView> args, ReplyWriter& reply) const;
  void denial_log(std::span<const ByteView> args, ReplyWriter& reply);

  // quota.cc: what users and addresses may take of this node
  bool is_crowded(const Session& session, const access::User& user);
  static Error crowd(const access::User& user);
  void enter_host(Session& session);
  Result<void> take(Usage& usage, const access::Quota& quota, ByteView whose, ByteView name) const;
  Result<void> take_turn(const Session& session) const;
  void count_unread();

  // clients.cc: CLIENT
  void client(Session& session, std::span<const ByteView> args, ReplyWriter& reply);
  std::string client_line(const Session& session) const;
  void client_list(std::span<const ByteView> filter, ReplyWriter& reply) const;
  void client_kill(const Session& session, std::span<const ByteView> args, ReplyWriter& reply);

  // settings.cc
  void config(std::span<const ByteView> args, ReplyWriter& reply);

  // gather.cc: KEYS, DBSIZE and the like over every partition of a keyspace
  void read_everywhere(const Keyspace& keyspace, const Command& command, ReplyWriter& reply);
  void scan(const Keyspace& keyspace, const Partition& partition, const Command& command,
            ReplyWriter& reply);

  // walks.cc: true once the walk is over; else its connection goes on next turn, or when the disk
  // has given values
  bool walk_on(ConnId conn, OrderedWalk& walk);
  bool tell_on(Session& session, const OrderedRead& read);
  bool finish_telling(Session& session);
  bool walk_on(ConnId conn, const Keyspace& keyspace, Walk& walk);
  void walk_for_others();
  bool is_too_long(const Walk& walk) const;
  static Error too_long();
  static Error too_many_rows();

  // meta.cc: what follows from the metadata
  void tend_meta();
  void refresh_meta();
  Result<void> open_partitions(const store::Store& store);
  void refresh_trust();
  void hand_to_disk(store::Batch batch, Output& out);
  Result<void> add_partition(PartitionId id, const store::Store& store,
                             const std::map<NodeId, Incarnation>& disks = {});
  raft::Config configuration() const;
  void watch_clock();
  Now common(Now now) const;

  // version.cc
  std::string version_objection(const PeerHello& peer) const;
  void raise_version();
  void refresh_version();
  void adopt_version(std::uint32_t version);

  // forming.cc: how the cluster begins, and whom it consists of
  bool is_blank() const;
  bool is_left_out(NodeId node) const;
  std::vector<NodeId> missing() const;
  void tend_forming();
  void set_vote(bool may_vote);
  void join(const PeerHello& peer);
  void refresh_formation();
  Bytes draw_formation();
  std::vector<Bytes> founders();
  void vouch(Output& out) const;
  std::vector<NodeId> voteless() const;
  std::string standstill() const;
  Error no_leader() const;
  Error not_formed() const;
  void tell_standstill();
  void note_identity(store::Batch& batch);

  // voters.cc: a node that lost its disk gets its vote back
  bool is_voteless() const;
  void ask_for_vote();
  void tend_voters();

  // fence.cc: replicas of leaderless keyspaces as group 0 knows them
  bool is_replica_registered() const;
  void doubt();
  void doubt_last_life();
  void heard();
  void begin_doubt();
  Result<void> check_doubt() const;
  void tend_replica();
  void refresh_replicas();
  void fence_silent();
  void start_over(Incarnation fenced);

  Partition* find(PartitionId id);
  const Partition* find(PartitionId id) const;
  Session* find(ConnId id);
  const Keyspace* keyspace_of(const Session& session) const;
  std::size_t outbox_bytes() const;
  void end_turn(Now now);

  Options options_;
  Connections& connections_;
  Now now_;
  ClientId client_id_;
  Prng prng_;
  std::map<PartitionId, std::unique_ptr<Partition>> partitions_;
  boost::unordered_flat_map<ConnId, std::unique_ptr<Session>> sessions_;
  std::map<NodeId, Peer> peers_;
  WallClocks walls_;
  std::int64_t clock_ahead_ms_ = 0;  // of most others
  bool clock_off_ = false;           // so much that it is worth telling
  Metadata metadata_;
  UserDirectory directory_;
  std::shared_ptr<const access::Users> users_;      // the enforced list that sessions point into
  std::map<Bytes, Usage, std::less<>> usage_;       // by user
  std::map<Bytes, Usage, std::less<>> host_usage_;  // by address; empty: it has no limits
  std::uint64_t crowded_out_ = 0;                   // connections that their users may not have
  DenialLog denials_;
  std::vector<Refused> refused_;  // by the script that ran last
  Guesses guesses_;
  LoginLog login_log_;
  std::multimap<Instant, ConnId> waiting_logins_;
  std::vector<PartitionId> dropped_;  // still on disk
  Leaderless leaderless_;
  std::vector<std::pair<ConnId, std::uint64_t>> leaderless_done_;
  struct Held {
    ConnId conn;
    Pending pending;
    Bytes command;  // keeps its memory
  };
  std::array<Held, dynamo::Table::kFetch> held_;  // requests that wait for others of their turn
  std::size_t held_count_ = 0;
  ChangeReply change_reply_;
  std::uint32_t version_ = kFirstVersion;  // the cluster's, as this node knows it
  bool version_due_ = false;
  Formation formation_;
  Instant forming_at_ = Instant::max();  // the first node stands for election again
  std::string told_standstill_;
  bool told_voteless_ = false;
  bool identity_due_ = false;  // it must reach the disk, and so must these
  bool formation_due_ = false;
  std::vector<NodeId> parted_;
  bool greet_again_ = false;
  Instant heard_;                  // of group 0's leader
  bool preceded_ = false;          // another replica was registered for this node before this one
  std::optional<WallMs> checked_;  // in doubt: what the check of this node's row says
  std::pair<Term, Instant> led_;   // the term, and since when this node knows that it leads
  Instant meta_try_at_;
  std::vector<ConnId> woken_;
  std::vector<ConnId> walking_;         // that read on next turn
  std::vector<AskedWalk> asked_walks_;  // for other nodes
  std::vector<Query> held_queries_;     // until the value, or the table, that they ask for is there
  std::optional<Instant> above_since_;  // rows take more than the memory budget
  bool told_above_ = false;
  std::vector<LogLine> log_;
  std::uint64_t next_ticket_ = 1;
  store::Space space_;
  Instant disk_retry_at_ = Instant::max();
  bool paused_ = false;
  std::string fatal_;
  Instant sweep_at_;
  Instant watch_at_;
  Instant started_;
  std::uint64_t commands_ = 0;
  Latency reads_;
  Latency writes_;
  SlowLog slow_;
  std::uint64_t hits_ = 0;  // of GET
  std::uint64_t misses_ = 0;
  std::uint64_t messages_sent_ = 0;  // to other nodes
  std::uint64_t peer_bytes_ = 0;     // that the sockets took for them
  std::uint64_t syncs_ = 0;          // batches that the disk was to sync; it may do several at once
  Faults faults_;
  Queries queries_;
  NoReply no_reply_;
  Bytes inner_;           // scratch: KV.ONCE's encoded inner command
  Bytes answered_;        // and its answered-below mark
  Transaction executed_;  // the last one
};

}  // namespace kvorum::node
