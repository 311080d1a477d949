// Publishers, and subscribers that also cache a counter with CLIENT TRACKING.
//
// No subscriber may get a message twice, one whose PUBLISH was refused, or one that was
// acknowledged before it subscribed. At the end, those that were not disconnected must have every
// acknowledged message in its publisher's order, and no outdated counter.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/workload.h"
#include "wire/reply_parser.h"

namespace kvorum::sim {

class PubSubLoad {
 public:
  PubSubLoad(const Options& options, EventQueue& events, Access& access, Workload::Fail fail)
      : options_(options), events_(events), access_(access), fail_(std::move(fail)) {}

  void start();
  void stop() { stopping_ = true; }
  // What a client still lacks; empty if none lacks anything.
  std::string unfinished() const;

  static bool owns(std::uint64_t conn) { return conn / kFirstConn == 1; }
  void reply(std::uint64_t conn, ByteView bytes);
  void hung_up(std::uint64_t conn);
  std::uint64_t delivered() const { return delivered_; }

 private:
  using Args = std::vector<std::string>;
  static constexpr std::uint64_t kFirstConn = std::uint64_t{1} << 29;

  struct Message {
    std::uint64_t conn = 0;
    bool logged = false;  // from a transaction or a script
    bool acknowledged = false;
    bool refused = false;
    bool delivered = false;
    std::uint64_t later_conns = UINT64_MAX;  // those from this id on began after its reply
  };
  struct Connection {
    std::uint64_t id = 0;  // 0: closed
    std::unique_ptr<wire::ReplyParser> parser = std::make_unique<wire::ReplyParser>();
    std::size_t awaited = 0;                      // replies
    std::optional<std::size_t> message;           // that a publisher has sent; else an increment
    std::optional<std::size_t> first;             // message that a confirmed subscriber must get
    std::map<std::size_t, std::size_t> received;  // with the order of their arrival
    std::optional<std::int64_t> cached;
  };
  struct Client {
    bool publishes = false;
    Prng random;
    Connection conn = {};
  };

  void act(Client& client);
  void connect(Client& client);
  void publish(Client& client);
  void send(Client& client, const std::vector<Args>& commands);
  void on_published(Connection& conn, const wire::Reply& reply);
  void on_received(Connection& conn, const wire::Reply& reply);
  void check_refused(std::size_t number);
  std::string lack_of(const Connection& conn) const;

  const Options& options_;
  EventQueue& events_;
  Access& access_;
  Workload::Fail fail_;
  std::deque<Client> clients_;
  std::vector<Message> messages_;
  std::int64_t counter_ = 0;  // the highest acknowledged value
  std::uint64_t next_conn_ = kFirstConn;
  std::uint64_t delivered_ = 0;
  bool stopping_ = false;
};

}  // namespace kvorum::sim
