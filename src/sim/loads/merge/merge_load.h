// Clients of keyspaces with conflict=merge, and the checks of their replies
// (docs/internals/simulating-merges.md).
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/engine/load.h"
#include "sim/loads/backup/backups.h"
#include "sim/loads/merge/merge_extremes.h"
#include "sim/loads/merge/merge_history.h"
#include "sim/loads/merge/merge_replicas.h"

namespace kvorum::sim {

class MergeLoad final : public Load {
 public:
  explicit MergeLoad(World& world) : Load(world) {}

  void start() override;
  bool idle() const override { return clients_.idle(); }
  void on_faults_end() override { stop(); }
  // The clients go on, but a quorum or a session may now miss writes.
  void on_disaster() override { has_guarantees_ = false; }
  void on_start(const Server& server) override {
    is_tracked() ? replicas_.on_start(server) : void();
  }
  void on_iteration(const Server& server) override {
    is_tracked() ? replicas_.on_iteration(server) : void();
  }
  void on_retired(const Server& server) override {
    is_tracked() ? replicas_.on_retired(server) : void();
  }

  // These run the simulation (merge_check.cc).
  void settle() override;
  void check() override;
  void check_restored(Caller& caller, const BackupFile& file) override;

  void report(Outcome& outcome) override;

 private:
  using Knowledge = std::map<std::size_t, WriteSet>;  // by key

  struct Client {
    Prng random;
    std::string keyspace = {};
    std::string session_level = {};  // empty: it uses quorum levels
    bool is_restricted = false;      // its user may write only the even keys
    std::uint64_t conn = 0;
    NodeId node = {};
    std::uint64_t burst = 0;  // requests until its next pause
    bool is_paused = false;
    std::size_t slot = 0;
    std::string token = {};
    Knowledge known = {};  // by its session
    MergeExtremes extremes = {};
  };
  struct Slot {
    std::size_t key = 0;
    bool may_expire = false;
  };
  struct Request {
    std::size_t key = 0;
    std::optional<std::size_t> write;
    dynamo::ValueType type = dynamo::ValueType::kNone;  // of a read
    bool is_listing = false;
    std::string level;
    std::size_t count = 1;  // W or R
    Share share = Share::kCount;
    WriteSet required;
  };

  bool is_tracked() const { return options_.merge_clients > 0 && world_.tracks_versions(); }
  void pause(Client& client);
  void step(Client& client);
  void connect(Client& client);
  void end_session(Client& client);
  const Slot& slot_for(Client& client, const Keyspace& keyspace);
  void draw_level(Client& client, bool writes, Request& request) const;
  void send(Client& client, const Slot& slot);
  void send_extremes(Client& client);
  void save_session(Client& client);
  Duration timeout() const { return std::chrono::milliseconds(options_.give_up_ms); }
  void on_reply(Client& client, const Request& request, const wire::Reply& reply);
  void on_error(Client& client, const Request& request, const wire::Reply& error);
  void on_written(Client& client, const Request& request, const wire::Reply& answer,
                  const wire::Reply& receipt);
  void on_read(Client& client, const Request& request, const wire::Reply& reply, bool is_refilling);
  // Null if the reply has failed the run.
  Observation* observe(MergeHistory& key, const std::string& who, const ElementValues& values);
  // Reads the key, whatever its type is.
  Observation* read_at_rest(Caller& caller, NodeId node, MergeHistory& key);
  void check_histories();
  std::size_t most_replicas() const;

  ClientLoop<Client> clients_{caller_,
                              [this](const Client&) {
                                return stopping_ || !is_tracked() ||
                                       issued_ >= options_.merge_operations;
                              },
                              [this](Client& client) { step(client); }};
  std::deque<MergeHistory> keys_;
  MergeReplicas replicas_{cluster_, keys_};
  std::map<std::pair<std::string, std::size_t>, Slot> slots_;        // the keys in use, by keyspace
  std::map<std::pair<std::size_t, std::size_t>, Knowledge> causes_;  // by key and write
  std::int64_t issued_ = 0;
  bool has_guarantees_ = true;
};

}  // namespace kvorum::sim
