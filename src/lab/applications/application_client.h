// A client of an application workload. Unlike a scripted client, it decides what to send from the
// replies that it gets. It performs no I/O, so real and simulated runs share it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>

#include "base/prng.h"
#include "lab/scenario/scenario.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::lab {

struct ClientSetup {
  const RandomLoad& load;
  std::uint32_t nodes = 0;
  std::uint32_t number = 0;
  std::size_t index = 0;  // among the clients of the workload
  NodeId node;
  Prng prng;
  std::optional<Conflict> conflict;  // empty in an ordered keyspace
};

class ApplicationClient {
 public:
  explicit ApplicationClient(const ClientSetup& setup) : setup_(setup) {}
  virtual ~ApplicationClient() = default;
  ApplicationClient(const ApplicationClient&) = delete;
  ApplicationClient& operator=(const ApplicationClient&) = delete;

  // `last` is the client's most recent request, completed. Empty after the last round.
  std::optional<Step> next(const HistoryRecord& last);

 protected:
  using OnReply = std::function<void(const HistoryRecord&)>;

  // Queues the first steps of a round, of which at least one is a request.
  virtual void begin_round() = 0;

  // Each of these queues one step.
  void get(std::string key, OnReply on_reply = {});
  void put(std::string key, std::string value, OnReply on_reply = {});
  void increment(std::string key, std::int64_t by, OnReply on_reply = {});
  void compare_and_set(std::string key, std::string expect, std::string value,
                       OnReply on_reply = {});
  void get_members(std::string key);
  void add_member(std::string key, std::string member);
  void move_to_next_node();

  const std::vector<std::string>& keys() const { return setup_.load.keys; }
  std::size_t key_index() const { return setup_.index % keys().size(); }
  const std::string& own_key() const { return keys()[key_index()]; }
  std::optional<Conflict> conflict() const { return setup_.conflict; }
  Prng& prng() { return setup_.prng; }
  // "3.17" in round 17 of client 3.
  std::string round_id() const;
  bool is_own_round_id(const std::string& id) const;

 private:
  struct Queued {
    Step step;
    OnReply on_reply;
  };

  void send(HistoryOp op, Operation operation, OnReply on_reply);

  ClientSetup setup_;
  std::deque<Queued> queue_;
  OnReply on_reply_;  // of the step that was returned last
  std::size_t round_ = 0;
};

}  // namespace kvorum::lab
