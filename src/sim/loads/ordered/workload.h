// The clients of a run: they send requests of all kinds and levels, give up, come back, and leave
// the history that is judged. Written values are unique wherever a command allows it.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "model/history.h"
#include "sim/engine/load.h"
#include "sim/loads/ordered/request.h"
#include "wire/reply_parser.h"

namespace kvorum::sim {

class Workload final : public Load {
 public:
  explicit Workload(World& world);
  ~Workload() override;

  void start() override;
  bool idle() const override;
  // Clients no longer leave right after a request.
  void on_faults_end() override { calm_ = true; }
  // Reads every key once, linearizable, with patience.
  void read_finally() override;
  // Adds a read of each key to the history.
  void check_restored(Caller& restored, const BackupFile& file) override;
  void report(Outcome& outcome) override;

 private:
  struct Client;

  void fail(const std::string& why) { cluster_.fail(Failure::kSafety, "replies", why); }
  bool issued_all() const { return issued_ >= static_cast<std::uint64_t>(options_.operations); }
  void on_received(Client& client, ByteView bytes);
  bool is_finished(const Client& client) const;
  void step(Client& client);
  bool reach(Client& client);
  void begin(Client& client);
  void burst(Client& client, bool reads);
  void follow(Client& client);
  void issue(Client& client, Request request);
  void send(Client& client, std::size_t from);
  void answered(Client& client, const wire::Reply& reply);
  void finish(Client& client, Open& open, const wire::Reply* reply);
  void lost(Client& client);
  void pause(Client& client);
  void arm(Client& client);
  void look(Client& client);
  Duration patience(const Client& client) const;
  std::uint32_t fresh_session() { return next_session_++; }

  EventQueue& events_;
  Trace& trace_;
  RequestMaker maker_;
  ClientLoop<Client> clients_;
  std::vector<HistoryRecord> history_;
  std::vector<HistoryRecord> restored_reads_;
  std::uint64_t next_conn_ = 1;
  std::uint32_t next_session_ = 0;
  std::uint64_t issued_ = 0;
  std::uint64_t requests_ = 0;
  std::uint64_t unknown_ = 0;
  std::uint64_t repeated_ = 0;
  std::uint64_t forwarded_ = 0;  // served at a node without a replica
  bool calm_ = false;
};

}  // namespace kvorum::sim
