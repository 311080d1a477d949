// Pipelined connections to the kvorum node that receives the import.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <initializer_list>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "client/connection.h"

namespace kvorum::app::importer {

using Arguments = std::span<const ByteView>;

// Whether the reply refuses a write because its key is a change feed.
bool is_feed_refusal(const wire::Reply& reply);

// After a broken connection, or an error that is not about one command's data, it sends nothing
// more and status() has the error. After such an error, it waits for the requests in flight.
class Target {
 public:
  // Also gets the errors that concern only its command, such as WRONGTYPE. It must not send.
  using OnReply = std::function<void(const wire::Reply&)>;

  static Result<Target> open(const client::Endpoint& endpoint);

  // `merging` are the leaderless databases.
  void set_databases(std::set<std::uint64_t> merging, std::optional<std::uint64_t> ordered);
  void select(std::uint64_t database);
  // Only ordered databases accept FUNCTION. False if there is none.
  bool select_for_functions();
  // Declares that the following requests concern only this key, which no earlier request since the
  // last drain() did. A node works on about 1,000 requests of a connection at a time, so many such
  // keys are spread over several connections. Replies are still handled in the order of requests.
  void begin_key(ByteView key, std::uint64_t reply_bytes = 0);
  void send(Arguments request, OnReply on_reply);
  void send(std::initializer_list<ByteView> request, OnReply on_reply) {
    send(Arguments(request), std::move(on_reply));
  }
  // A read that is repeated if it times out, as it can behind many others that wait for the disk.
  // Its reply then comes after later ones.
  void read(Arguments request, OnReply on_reply);
  // Waits for all replies, and returns to a single connection.
  Result<void> drain();
  // Waits for the reply. Any error reply is a failure of this call.
  Result<wire::Reply> call(std::initializer_list<ByteView> request);
  // Of the selected database.
  Result<std::uint64_t> count_keys();
  // Whether any stream may have got message IDs of XADD IDMP or limits of XCFGSET, which no command
  // reads back.
  bool has_sent_idempotency() const { return has_sent_idempotency_; }
  const Result<void>& status() const { return status_; }

  // By the node's clock.
  std::int64_t now_ms() const;
  const client::Endpoint& endpoint() const { return pipelines_.front().connection.endpoint(); }

 private:
  struct Awaited {
    OnReply on_reply;
    std::size_t bytes = 0;
    Bytes repeatable;  // the request, if it is a read
    std::size_t pipeline = 0;
  };
  struct Pipeline {
    client::Connection connection;
    Bytes unsent = {};
  };

  explicit Target(client::Connection connection) { pipelines_.push_back({std::move(connection)}); }
  bool add_pipelines();
  std::optional<client::Connection> connect_again() const;
  void enqueue(Arguments request, OnReply on_reply, bool repeatable);
  void choose_write_level();
  void flush();
  void receive_one();
  bool repeat_first();
  void discard_later_replies();

  std::vector<Pipeline> pipelines_;
  std::size_t current_ = 0;  // into pipelines_
  std::uint64_t keys_ = 0;   // begun since the last drain()
  bool may_spread_ = true;
  Result<void> status_;
  std::size_t unsent_bytes_ = 0;
  std::size_t unsent_requests_ = 0;
  std::deque<Awaited> awaited_;
  std::size_t awaited_bytes_ = 0;
  std::uint64_t database_ = 0;
  std::set<std::uint64_t> merging_;
  std::optional<std::uint64_t> ordered_;
  bool writes_at_quorum_ = false;
  bool has_sent_idempotency_ = false;
  std::int64_t clock_offset_ms_ = 0;
  std::optional<std::chrono::steady_clock::time_point> timing_out_since_;
};

}  // namespace kvorum::app::importer
