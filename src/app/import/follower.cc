#include "app/import/follower.h"

#include <optional>

#include "app/units.h"
#include "base/ascii.h"

namespace kvorum::app::importer {
namespace {

using ParseStatus = wire::RequestParser::Status;

// Redis accepts no longer requests by default.
constexpr std::size_t kMaxReplicatedBytes = std::size_t{1} << 30;
const wire::RequestLimits kReplicatedLimits{.args = kMaxReplicatedBytes,
                                            .bulk_bytes = kMaxReplicatedBytes,
                                            .drain_bytes = kMaxReplicatedBytes,
                                            .request_bytes = kMaxReplicatedBytes};

}  // namespace

Follower::Follower(StreamSpool& spool, Replayer& replayer, Target& target, Console& console)
    : spool_(spool),
      replayer_(replayer),
      target_(target),
      console_(console),
      parser_(kReplicatedLimits),
      applied_offset_(spool.read_offset()) {}

Result<void> Follower::apply_next() {
  const auto bytes = spool_.read();
  if (!bytes) {
    return tl::unexpected(bytes.error());
  }
  parser_.feed(*bytes);
  auto sent_offset = applied_offset_;
  Result<void> replayed;
  for (auto status = parser_.next(); status != ParseStatus::kNeedMore; status = parser_.next()) {
    replayed = status == ParseStatus::kRequest
                   ? replayer_.replay(parser_.args())
                   : fail(ErrorCode::kIo, "the replication stream is malformed: {}",
                          to_string(parser_.error()));
    if (!replayed) {
      break;
    }
    if (!replayer_.in_transaction()) {
      sent_offset = spool_.read_offset() - parser_.buffered();
    }
  }
  parser_.keep();
  return target_.drain().and_then([&] {
    applied_offset_ = sent_offset;
    spool_.set_applied_offset(applied_offset_);
    return replayed;
  });
}

Result<void> Follower::follow(const SourceServer& server) {
  std::optional<std::uint64_t> cutover_offset;
  while (!cutover_offset || applied_offset_ < *cutover_offset) {
    if (auto applied = apply_next(); !applied) {
      return applied;
    }
    const auto lag = spool_.received_offset() - applied_offset_;
    console_.status(
        fmt::format("{}: {} applied, lag {}", cutover_offset ? "Finishing" : "Following",
                    counted(replayer_.writes(), "write"), lag == 0 ? "0" : size_text(lag)));
    if (console_.take_cutover_signal()) {
      const auto offset = current_offset(server);
      if (!offset) {
        return tl::unexpected(offset.error());
      }
      cutover_offset = *offset;
    } else if (auto running = console_.check_interrupted(); !running) {
      return running;
    }
  }
  return {};
}

std::uint64_t Follower::count_late_writes() {
  std::uint64_t count = 0;
  for (const auto end = spool_.received_offset(); spool_.read_offset() < end;) {
    const auto bytes = spool_.read();
    if (!bytes) {
      break;
    }
    parser_.feed(*bytes);
    while (parser_.next() == ParseStatus::kRequest) {
      const auto command = parser_.args();
      const bool deletes = same_word(command[0], "DEL") || same_word(command[0], "UNLINK") ||
                           same_word(command[0], "HDEL");
      count += changes_data(command) && !deletes ? 1 : 0;
    }
    parser_.keep();
  }
  return count;
}

}  // namespace kvorum::app::importer
