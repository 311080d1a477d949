#include "node/reporting/stats/saves.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "base/ascii.h"
#include "model/cluster/meta.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr Duration kSavePollInterval = 10ms;
constexpr Duration kSaveTimeout = 300s;

}  // namespace

class Saves::SaveRequest final : public Request {
 public:
  explicit SaveRequest(Saves& saves) : saves_(saves) { timeout = kSaveTimeout; }

  Result<void> start(Session& session, const Command& /*command*/) override {
    saves_.begin();
    saves_.waiting_.insert(session.id);
    completed_before_ = saves_.completed_;
    return {};
  }
  bool ready(Session& /*session*/) override { return saves_.completed_ > completed_before_; }
  void reply(Session& session) override { saves_.sessions_.reply(session).status("OK"); }
  std::optional<Error> cancel(Session& session) override {
    on_disconnect(session);
    return Error{ErrorCode::kTimeout, "the checkpoints are not written yet; check the disk"};
  }
  void on_disconnect(Session& session) override { saves_.waiting_.erase(session.id); }

 private:
  Saves& saves_;
  std::uint64_t completed_before_ = 0;
};

void Saves::bind(Handlers& handlers) {
  handlers.on_request(Handler::kSave, [this](Args) -> Result<RequestPtr> {
    return std::make_unique<SaveRequest>(*this);
  });
  handlers.on_reply(Handler::kBgSave, [this](Session&, Args args, ReplyWriter& reply) {
    if (args.size() > 2 || (args.size() == 2 && !same_word(args[1], "SCHEDULE"))) {
      reply.error({ErrorCode::kSyntax, {}});
      return;
    }
    begin();
    reply.status("Background saving started");
  });
  handlers.on_reply(Handler::kBgRewriteAof, [this](Session&, Args, ReplyWriter& reply) {
    begin();
    is_rewrite_ = true;
    reply.status("Background append only file rewriting started");
  });
  handlers.on_reply(Handler::kLastSave,
                    [this](Session&, Args, ReplyWriter& reply) { reply.integer(last_save()); });
}

status::Fields Saves::fields() const {
  // A checkpoint is retried until it is written, and a failed disk write stops the node.
  constexpr const char* kOk = "ok";
  return {
      {"loading", 0},
      {"rdb_changes_since_last_save", std::max(total_changes(), saved_changes_) - saved_changes_},
      {"rdb_bgsave_in_progress", timer_.is_pending()},
      {"rdb_last_save_time", last_save()},
      {"rdb_last_bgsave_status", kOk},
      {"rdb_saves", completed_},
      {"aof_enabled", 1},
      {"aof_rewrite_in_progress", is_rewrite_},
      {"aof_rewrite_scheduled", 0},
      {"aof_last_bgrewrite_status", kOk},
  };
}

std::uint64_t Saves::total_changes() const {
  std::uint64_t changes = 0;
  for (const auto& [id, partition] : partitions_) {
    changes += id != kMetaPartition ? partition->machine().changes() : 0;
  }
  return changes;
}

void Saves::begin() {
  changes_at_begin_ = total_changes();
  for (const auto& [id, partition] : partitions_) {
    partition->request_checkpoint();
    targets_[id] = partition->machine().applied();
  }
  timer_.set(std::min(timer_.at(), runtime_.now().mono + kSavePollInterval));
}

void Saves::poll() {
  std::erase_if(targets_, [this](const auto& target) {
    const auto* const partition = partitions_.find(target.first);
    return partition == nullptr || partition->checkpointer().durable_applied() >= target.second;
  });
  if (!targets_.empty()) {
    timer_.set(runtime_.now().mono + kSavePollInterval);
    return;
  }
  timer_.cancel();
  is_rewrite_ = false;
  ++completed_;
  saved_changes_ = changes_at_begin_;
  last_save_ = runtime_.now().wall;
  for (const auto conn : waiting_) {
    runtime_.wake(conn);
  }
  waiting_.clear();
}

}  // namespace kvorum::node
