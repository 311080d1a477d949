#include <algorithm>
#include <future>
#include <span>
#include <utility>

#include "history/follower.h"

namespace kvorum::history {
namespace {

// A frame is closed once it passes this size. Full frames are compressed in parallel, because one
// core cannot keep up with a cluster.
constexpr std::size_t kRoundFrameBytes = std::size_t{512} << 10;

std::unexpected<Error> malformed_log_reply() {
  return fail(ErrorCode::kProtocol,
              "the reply to KV.BACKUP LOG is malformed. Is the cluster newer than this program?");
}

}  // namespace

Result<void> Round::set_reply(ByteView encoded) {
  auto decoded = decode_message<node::LogReply>(encoded);
  if (!decoded) {
    return malformed_log_reply();
  }
  reply = std::move(*decoded);
  std::map<PartitionId, std::vector<Entry>> received;
  for (const auto& [id, piece] : reply.pieces) {
    const auto asked = request.after.find(id);
    if (asked == request.after.end()) {
      return malformed_log_reply();
    }
    if (piece.status == node::LogPiece::Status::kOk) {
      const auto first = asked->second.value_or(piece.last).index.next();
      auto list = decode_entries(piece.entries, first, piece.last.index);
      if (!list || (piece.confirmation && piece.confirmation->index != piece.last.index)) {
        return malformed_log_reply();
      }
      received[id] = std::move(*list);
    }
  }
  std::vector<std::future<PackedEntries>> frames;
  for (const auto& [id, list] : received) {
    for (std::span rest(list); !rest.empty();) {
      std::size_t count = 0;
      std::size_t bytes = 0;
      while (count < rest.size() && bytes < kRoundFrameBytes) {
        bytes += rest[count++].byte_size();
      }
      const bool is_large = bytes >= kRoundFrameBytes / 4;
      frames.push_back(std::async(is_large ? std::launch::async : std::launch::deferred,
                                  pack_entries, id, rest.first(count), reply.cluster_version));
      rest = rest.subspan(count);
    }
  }
  for (auto& frame : frames) {
    auto packed = frame.get();
    const auto id = packed.description.last.partition;
    entries[id].push_back(std::move(packed));
  }
  return {};
}

bool Round::has_confirmation() const {
  return std::ranges::any_of(reply.pieces,
                             [](const auto& one) { return one.second.confirmation.has_value(); });
}

}  // namespace kvorum::history
