// The clients of leaderless keyspaces: of `fast`, and of others that they create themselves. Each
// works in one keyspace; written values are unique. Some ask for `session` alone, or work in a
// causal keyspace, and take their tokens from node to node.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "dynamo/records/version.h"
#include "model/history.h"
#include "sim/engine/load.h"
#include "wire/reply_parser.h"

namespace kvorum::sim {

// Parses the version in a receipt, such as "n3:00000000000000ff:17".
std::optional<Dot> parse_dot(const std::string& text);

// A write of one key, as its client asked for it.
struct FreeWrite {
  std::string keyspace;
  std::string key;
  std::string value;
  bool deletes = false;
  std::size_t w = 1;
  std::optional<dynamo::Context> seen;  // what the client said that it had seen
  Share share = Share::kCount;          // `w` is that of three replicas
  // With `seen`: when the client received that context, and the values that it has read or written.
  Instant seen_at = {};
  const std::set<std::string>* known_values = nullptr;
};

// What a server's answer says of it.
struct FreeAck {
  std::optional<Dot> dot;  // of requests with a receipt
  bool stand_ins = false;
  Instant sent{};  // of the request
};

// An answered read of one key.
struct FreeRead {
  std::string keyspace;
  std::string key;
  std::size_t r = 1;
  Instant sent{};
  std::optional<std::string> value;         // nothing: absent
  std::optional<dynamo::Context> has_seen;  // where siblings are kept
  bool refilling = false;                   // only who may have lost rows was left to be read
};

// An error reply to a read or write.
struct FreeRefusal {
  std::string keyspace;
  std::string error;
  Instant sent{};
};

class FreeLoad : public Load {
 public:
  // An acknowledgement that leaves its server now, whether the client gets it or not.
  using Acked = std::function<void(const FreeWrite& write, const FreeAck& ack)>;
  using Answered = std::function<void(const FreeRead& read)>;  // in the same way

  FreeLoad(World& world, Acked acked, Answered answered);
  ~FreeLoad() override;
  // Called when the reply leaves its server.
  void on_refusal(std::function<void(const FreeRefusal&)> refused) {
    refused_ = std::move(refused);
  }

  // What one client writes, another flushes: its keyspace is not judged by what was written.
  static constexpr const char* kSwept = "swept";

  // Where all ask for `session`.
  static constexpr const char* kTrail = "trail";
  // Which is causal.
  static constexpr const char* kTalk = "talk";
  static bool in_session(ByteView keyspace) { return keyspace == kTrail || keyspace == kTalk; }

  void start() override;
  bool idle() const override;
  void report(Outcome& outcome) override { outcome.counts["leaderless requests"] = requests_; }

  // Operations on keys "keyspace/key", where one value tells what was read or written; those that
  // expire are left out.
  // `lost_at` returns from when on reads need not see a write. It gets the dot if a receipt had it.
  using LostAt = std::function<std::optional<Instant>(const HistoryRecord&, std::optional<Dot>)>;
  std::vector<HistoryRecord> take_history(const LostAt& lost_at);

 private:
  enum class Purpose : std::uint8_t { kCreate, kSelect, kResume, kWork, kToken, kSweep };
  struct Request {
    Purpose purpose = Purpose::kWork;
    std::vector<std::string> args;
    std::vector<FreeWrite> writes;
    std::vector<std::string> reads;  // keys whose values the answer is
    bool counts = false;             // ... or only a fact about them, such as their number
    std::string keyspace;            // ... and where
    bool siblings = false;           // ... perhaps, with the context of its receipt
    std::size_t r = 1;
    std::string level;
    Instant sent{};
    NodeId node;
    Generation flushes;  // kSweep: the one that its node had
  };
  using Open = std::shared_ptr<const Request>;
  struct Client;
  struct Line {  // what a server answers on a connection
    wire::ReplyParser parser;
    std::deque<Open> open;
  };

  void fail(const std::string& why) { cluster_.fail(Failure::kSafety, "replies", why); }
  void on_sent(std::uint64_t conn, ByteView bytes);
  void on_received(Client& client, ByteView bytes);
  void step(Client& client);
  bool reach(Client& client);
  void enter(Client& client);
  void send(Client& client, std::vector<Request> requests);
  void answered(const Request& request, const wire::Reply& reply, const wire::Reply* receipt);
  void answered(Client& client, const Request& request, const wire::Reply& reply);
  void keep_context(Client& client, const Request& request, const wire::Reply& reply);
  void record(const Client& client, const Request& request, const wire::Reply* reply);
  void pause(Client& client);
  void look(Client& client);
  void lost(Client& client);
  void leave(Client& client);
  // free_checks.cc
  Generation swept_generation(const Server& server) const;
  void check_flush(const Request& request);
  void check_stop(const Request& request, const std::string& error);
  // free_draw.cc
  static void see(const Client& client, Prng& prng, FreeWrite& write,
                  std::vector<std::string>& args);
  void talk(Client& client, Prng& prng, std::vector<Request>& requests);
  Request draw(Client& client, Prng& prng);
  Request read(const Client& client, Prng& prng, std::string level, std::size_t r) const;
  Request write(Client& client, Prng& prng, std::string level, std::size_t w);
  std::string unique(Client& client);

  EventQueue& events_;
  Trace& trace_;
  Acked acked_;
  Answered answered_;
  std::function<void(const FreeRefusal&)> refused_;
  ClientLoop<Client> clients_;
  std::map<std::uint64_t, Line> lines_;
  std::vector<HistoryRecord> history_;
  std::map<std::size_t, Dot> dots_;  // by index in `history_`
  std::uint64_t next_conn_ = kFirstLeaderlessConn;
  std::uint32_t next_session_ = 1'000'000;
  std::int64_t issued_ = 0;
  std::uint64_t values_ = 0;
  std::uint64_t requests_ = 0;
};

}  // namespace kvorum::sim
