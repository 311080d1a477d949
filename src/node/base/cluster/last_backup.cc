#include "node/base/cluster/last_backup.h"

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "base/parse.h"
#include "model/cluster/meta.h"

namespace kvorum::node {
namespace {

// No request depends on the time, so this one does not wait for the other nodes to apply it.
class StoredTimeChange final : public MetadataChange {
 public:
  // Returns the time to store, or none to delete the key.
  using Source = std::function<Result<std::optional<WallMs>>(ConnId)>;

  StoredTimeChange(const Deps& deps, ByteView key, Source source)
      : MetadataChange(deps, key, {}), source_(std::move(source)) {}

  Result<void> start(Session& session, const Command&) override {
    const auto time = source_(session.id);
    if (!time) {
      return std::unexpected(time.error());
    }
    const auto value = std::to_string(time->value_or(WallMs()).value());
    deps_.meta.propose(*time ? Command{.op = Op::kSet, .args = {key(), value}}
                             : Command{.op = Op::kDel, .args = {key()}},
                       session.id);
    return {};
  }
  void on_applied(Session& session) override {
    is_stored_ = true;
    deps_.runtime.wake(session.id);
  }
  bool ready(Session&) override { return is_stored_; }
  std::optional<Error> cancel(Session& session) override {
    return is_stored_ ? std::nullopt : MetadataChange::cancel(session);
  }
  void reply(Session& session) override { deps_.sessions.reply(session).status("OK"); }

 private:
  Source source_;
  bool is_stored_ = false;
};

std::optional<WallMs> stored_time(const kv::Machine& group0, ByteView key) {
  const auto stored = group0.get(key);
  const auto time = stored ? parse_number<std::int64_t>(*stored) : std::nullopt;
  return time ? std::optional(WallMs(*time)) : std::nullopt;
}

}  // namespace

std::optional<WallMs> last_backup_time(const kv::Machine& group0) {
  return stored_time(group0, kLastBackupKey);
}

std::optional<WallMs> history_time(const kv::Machine& group0) {
  return stored_time(group0, kHistoryTimeKey);
}

RequestPtr make_last_backup_change(const MetadataChange::Deps& deps, CompletedBackup completed) {
  return std::make_unique<StoredTimeChange>(deps, kLastBackupKey, std::move(completed));
}

RequestPtr make_history_time_change(const MetadataChange::Deps& deps, std::optional<WallMs> time) {
  return std::make_unique<StoredTimeChange>(deps, kHistoryTimeKey, [time](ConnId) { return time; });
}

}  // namespace kvorum::node
