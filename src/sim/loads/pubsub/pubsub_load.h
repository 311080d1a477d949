// Publishers, and subscribers that also cache a counter with CLIENT TRACKING.
//
// No subscriber may get a message twice, one whose PUBLISH was refused, or one that was
// acknowledged before it subscribed. At the end, those that were not disconnected must have every
// acknowledged message in its publisher's order, and no outdated counter.
//
// With placement, a logged message may be late. But it must follow the earlier ones of its
// partition without a gap, also for a subscriber that is disconnected afterwards.
//
// With `steady_subscribers`, the moves of replicas must disconnect no subscriber.
//
// With forwarding, a new counter follows after a few increments, so that no later write repairs a
// missed invalidation. Subscribers also increment what they read, which overtakes their reply.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/engine/load.h"
#include "wire/reply_parser.h"

namespace kvorum::sim {

class PubSubLoad final : public Load {
 public:
  explicit PubSubLoad(World& world)
      : Load(world, "",
             world.new_caller(kFirstPubSubConn, port_of_main(world.cluster().options()))) {}

  void start() override;
  std::string unfinished() const override;
  void report(Outcome& outcome) override;

 private:
  using Args = std::vector<std::string>;

  using Counters = std::map<std::string, std::int64_t>;

  struct Message {
    std::uint64_t conn = 0;
    bool logged = false;  // from a transaction or a script
    bool acknowledged = false;
    bool refused = false;
    bool delivered = false;
    std::uint64_t later_conns = UINT64_MAX;  // those from this id on began after its reply
    std::optional<PartitionId> placed_in = {};
    std::optional<std::size_t> follows = {};  // was acknowledged there before this one was sent
  };
  struct Connection {
    std::uint64_t id = 0;
    std::size_t awaited = 0;                      // replies
    std::optional<std::size_t> message;           // that a publisher has sent; else an increment
    std::optional<std::size_t> first;             // message that a confirmed subscriber must get
    std::map<std::size_t, std::size_t> received;  // with the order of their arrival
    std::string key;                              // of the counter in its open request
    Counters cached;
    NodeId node;
  };
  struct Client {
    bool publishes = false;
    Prng random;
    Connection conn = {};
  };

  void act(Client& client);
  void connect(Client& client, NodeId node);
  std::string current_counter() const;
  void read_counter(Client& client);
  void on_incremented(const std::string& key, std::int64_t value);
  void publish(Client& client);
  void send(Client& client, const std::vector<Args>& commands);
  void on_published(Connection& conn, const wire::Reply& reply);
  void on_subscriber_reply(Connection& conn, const wire::Reply& reply);
  void on_push(Connection& conn, const wire::Reply& push);
  void fail(const std::string& why) { cluster_.fail(Failure::kSafety, "pub/sub", why); }
  void check_refused(std::size_t number);
  void check_disconnection(const Connection& conn);
  std::string lack_of(const Connection& conn) const;

  // They keep probing their connections after stop().
  ClientLoop<Client> clients_{caller_, [](const Client&) { return false; },
                              [this](Client& client) { act(client); }};
  std::vector<Message> messages_;
  std::map<PartitionId, std::optional<std::size_t>> last_acknowledged_;
  Counters counters_;  // the highest acknowledged values
  std::uint64_t increments_ = 0;
  std::uint64_t remote_hits_ = 0;
  std::uint64_t last_conn_ = 0;
  std::uint64_t delivered_ = 0;
};

}  // namespace kvorum::sim
