// Which requests took long, for SLOWLOG and LATENCY: from when the node had read one until it
// answered, so what waits behind another one's work takes long, too.
#pragma once

#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <deque>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "base/time.h"
#include "commands/arguments.h"
#include "commands/commands.h"
#include "model/reply.h"
#include "node/base/options.h"

namespace kvorum::node {

class SlowLog {
 public:
  struct Client {
    std::string address;
    std::string name;
  };
  struct Entry {
    std::int64_t id = 0;
    std::int64_t seconds = 0;  // since the Unix epoch
    std::int64_t microseconds = 0;
    Brief brief;
    Client client;
    KeyspaceId keyspace;

    std::size_t memory_bytes() const;
  };
  struct Settings {
    std::int64_t log_above_us = 10'000;  // -1: none
    std::int64_t most_kept = 128;
    std::int64_t spike_ms = 0;  // from which on LATENCY notes one; 0: none
  };
  // Whether the asking client may see a request that was sent in that keyspace. Null: it sees all.
  using Filter = std::function<bool(const CommandSpec&, KeyspaceId)>;

  Settings settings;

  void answered(const Brief& brief, Instant arrived, ConnId conn, KeyspaceId keyspace = {}) {
    if (brief.spec != nullptr) {
      open_.emplace_back(brief, arrived, conn, keyspace);
    }
  }
  // The turn's answers leave at `end`.
  void end_turn(Instant end, Now now, const std::function<Client(ConnId)>& client);

  const std::deque<Entry>& entries() const { return entries_; }
  void reset_histograms() { histograms_.clear(); }

  // SLOWLOG and LATENCY.
  void answer(std::span<const ByteView> args, ReplyWriter& reply, const Filter& shows = nullptr);

 private:
  struct Answered {
    Answered(const Brief& its_brief, Instant at, ConnId by, KeyspaceId in)
        : brief(its_brief), arrived(at), conn(by), keyspace(in) {}

    Brief brief;
    Instant arrived;
    ConnId conn;
    KeyspaceId keyspace;
  };
  struct Spike {
    std::int64_t seconds = 0;
    std::int64_t milliseconds = 0;  // the longest of that second
  };
  static constexpr std::size_t kSpikes = 160;
  static constexpr std::size_t kPowers = 32;
  using Histogram = std::array<std::uint64_t, kPowers>;  // by powers of two, in microseconds

  void slowlog(std::span<const ByteView> args, const Filter& shows, ReplyWriter& reply);
  void latency(std::span<const ByteView> args, ReplyWriter& reply);
  std::vector<const Entry*> visible(const Filter& shows) const;
  void tell(std::int64_t count, const Filter& shows, ReplyWriter& reply) const;
  void histogram(std::span<const ByteView> names, ReplyWriter& reply) const;
  std::string doctor() const;

  std::vector<Answered> open_;  // in this turn
  std::deque<Entry> entries_;   // the newest first
  std::size_t bytes_ = 0;
  std::int64_t next_id_ = 0;
  std::deque<Spike> spikes_;  // the oldest first
  std::int64_t longest_ms_ = 0;
  boost::unordered_flat_map<const CommandSpec*, Histogram> histograms_;
};

}  // namespace kvorum::node
