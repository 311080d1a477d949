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
class LastBackupChange final : public MetadataChange {
 public:
  LastBackupChange(const Deps& deps, CompletedBackup completed)
      : MetadataChange(deps, kLastBackupKey, {}), completed_(std::move(completed)) {}

  Result<void> start(Session& session, const Command&) override {
    const auto time = completed_(session.id);
    if (!time) {
      return std::unexpected(time.error());
    }
    const auto value = std::to_string(time->value());
    Command command;
    command.op = Op::kSet;
    command.args = {kLastBackupKey, value};
    deps_.meta.propose(command, session.id);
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
  CompletedBackup completed_;
  bool is_stored_ = false;
};

}  // namespace

std::optional<WallMs> last_backup_time(const kv::Machine& group0) {
  const auto stored = group0.get(kLastBackupKey);
  const auto time = stored ? parse_number<std::int64_t>(*stored) : std::nullopt;
  return time ? std::optional(WallMs(*time)) : std::nullopt;
}

RequestPtr make_last_backup_change(const MetadataChange::Deps& deps, CompletedBackup completed) {
  return std::make_unique<LastBackupChange>(deps, std::move(completed));
}

}  // namespace kvorum::node
