// A keyspace with a change feed in each partition. Writers change counters with commands, scripts,
// transactions and KV.ONCE, and keys expire, are evicted and are flushed. Readers keep a copy of
// the keys with XREAD or with a consumer group, and pick another node for every request.
//
// A reader gets every change once and in order (feed_check.h), or -GAP. It gets -GAP only if the
// entry at its position is gone after trimming or a flush, or if there has been a recovery. At
// rest, every copy equals the keys.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "sim/engine/load.h"
#include "sim/loads/feeds/feed_check.h"

namespace kvorum::sim {

inline constexpr const char* kWatchedKeyspace = "watched";
inline constexpr const char* kWatchedPrefix = "watched:";

class FeedLoad final : public Load {
 public:
  explicit FeedLoad(World& world) : Load(world, "feeds", world.new_caller(kFirstFeedConn)) {}

  void prepare() override;
  void start() override;
  bool idle() const override;
  void on_faults_end() override { stop(); }
  // The readers catch up. Then it drops the feeds and flushes the keyspace, because later checks
  // of maxmemory expect that an eviction adds no data.
  void check() override;
  void on_disaster() override { ++epoch_; }
  void on_recovered() override;
  void check_restored(Caller& restored, const BackupFile&) override;

 private:
  struct Feed {
    std::string name;
    std::vector<std::string> keys = {};  // the counters, a hash, and then long strings
    bool exists = false;
    FeedOrder order = {};
  };
  enum class Role : std::uint8_t { kCreator, kWriter, kReader, kConsumer };
  struct Client {
    Role role;
    Feed& feed;
    NodeId node = {};
    std::uint64_t conn = 0;
    std::uint64_t epoch = 0;     // when its current step began
    std::uint64_t sequence = 0;  // of KV.ONCE
    std::string once_id = {};
    // Of readers and consumers.
    std::string position = {};  // empty: it must load the keys
    FeedCopy copy = {};
    std::uint64_t load_epoch = 0;  // when it loaded the keys
    // Of consumers, which have a group each.
    std::string group = {};    // empty: it must create one
    std::string claimed = {};  // the last ID that `>` returned; empty: it must set the group's ID
  };
  using Commands = std::deque<Caller::Args>;

  void add_client(Role role, Feed& feed);
  void step(Client& client);
  void pause(Client& client);
  // Sends the commands to a random node. `done` gets the last reply unless there is an error.
  void request(Client& client, Commands commands, const Caller::Done& done);
  void on_error(Client& client, const Caller::Args& command, const wire::Reply& reply);
  void require(const char* invariant, const Feed& feed, const std::string& violation);
  bool all_feeds_exist() const;
  // Whether no recovery has overlapped the client's current step.
  bool is_undisturbed(const Client& client) const {
    return client.epoch == epoch_ && epoch_ % 2 == 0;
  }

  void create(Client& client);
  void write(Client& client);
  Commands write_commands(Client& client);
  void flush();

  // In feed_readers.cc.
  void load(Client& client);
  void read(Client& client);
  void consume(Client& client);
  void join(Client& client);
  void process_pending(Client& client);
  void deliver(Client& client, const FeedEntry& entry);
  void on_gap(Client& client);
  static void leave_group(Client& client);
  void destroy_unused_groups(Client& client);
  void check_copies(const Feed& feed);
  void drop(const Feed& feed);

  std::deque<Feed> feeds_;
  std::optional<Instant> created_at_;  // when all feeds first existed
  std::string create_error_;           // the latest
  std::uint64_t epoch_ = 0;            // odd from a disaster until its recovery
  std::uint64_t groups_ = 0;
  bool has_flushed_ = false;
  bool checking_ = false;
  ClientLoop<Client> clients_{caller_,
                              [this](const Client& client) {
                                return stopping_ && (!checking_ || client.role == Role::kWriter);
                              },
                              [this](Client& client) { step(client); }};
};

}  // namespace kvorum::sim
