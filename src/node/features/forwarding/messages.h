// The records of a lane's two streams. Their heads are sent as they lie in memory, little-endian.
#pragma once

#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "base/bytes.h"
#include "kv/base/job_shape.h"
#include "kv/base/kept_reply.h"
#include "model/command.h"
#include "model/entry.h"
#include "model/levels/level.h"

namespace kvorum::node {

// The most that is allocated for a record before it arrives, whatever length its head announces.
inline constexpr std::size_t kMaxReservedBytes = 2 * kMaxValueBytes;

// From the origin. The context and the encoded command follow. Only a call to an idle lane has a
// context: partition, session position (partition, index), nanoseconds already blocked, user, and
// the session's lower bound in the partition.
struct CallHead {
  enum Flag : std::uint8_t {
    kTouches = 1,  // eviction and the advisor count it as a use of its keys
    kByNewcomer = 2,
    kHasOtherHosts = 4,  // the host may answer with kRefused
    kResumes = 8,        // with kWaits: an earlier host has admitted it
    kWaits = 16,         // a blocking call that pops only with a confirmation
    kConfirms = 32,      // it may pop on arrival. Alone it is no call, and answers a grant
    kByHolder = 64,
    kByWorker = 128,
  };

  static std::uint8_t flag_of(kv::Writer writer) {
    using enum kv::Writer;
    return writer == kHolder     ? kByHolder
           : writer == kWorker   ? kByWorker
           : writer == kNewcomer ? kByNewcomer
                                 : Flag();
  }
  kv::Writer writer() const {
    using enum kv::Writer;
    const auto has = [this](Flag flag) { return (flags & flag) != 0; };
    return has(kByHolder)     ? kHolder
           : has(kByWorker)   ? kWorker
           : has(kByNewcomer) ? kNewcomer
                              : kOther;
  }

  std::uint32_t context_bytes = 0;
  std::uint32_t command_bytes = 0;
  std::int32_t bound_ms = 0;
  std::int32_t bound_versions = 0;
  LevelKind level = LevelKind::kLinearizable;
  std::uint8_t w = 0;
  std::uint8_t r = 0;
  std::uint8_t flags = 0;
};

// From the host, for the oldest open call. The body and the appendix follow.
struct ReplyHead {
  enum class Type : std::uint8_t {
    // The body is the recorded reply. The appendix has the keys that WATCH found (key, version,
    // index), or a script's ACL denials.
    kReply,
    // The call had no effect, and must be routed again. The body is its command, and the appendix
    // has its slot and the nanoseconds that it was blocked.
    kRedirect,
    // Neither this call nor any later one will run in this stream. A body replaces its command.
    kReturned,
    // The same, because the host's disk is full.
    kRefused,
    // The last two are for a call with kWaits, which stays open.
    // No confirmation is outstanding. With a path, the host has reached the leader for the call. A
    // body is its command with resolved stream IDs.
    kWaiting,
    kGrant,  // the host asks for a confirmation
  };
  enum class Hit : std::uint8_t { kUnknown, kYes, kNo };
  static constexpr unsigned kHasRemoved = 1;  // as in kv::Taken
  static constexpr unsigned kHasPopped = 2;

  std::uint64_t body_bytes = 0;
  std::uint64_t appendix_bytes = 0;
  std::uint64_t seen_index = 0;     // 0 if the session's position is in another partition
  std::uint64_t written_index = 0;  // of the lane's last write
  // Fields of the receipt.
  std::uint64_t index = 0;
  std::uint64_t version = 0;
  std::uint64_t term = 0;
  std::uint64_t client = 0;
  std::uint64_t seq = 0;
  std::int32_t age_ms = -1;
  std::uint32_t tag = 0;
  Path path = Path::kNone;  // the call has failed
  std::uint8_t replicas = 0;
  std::uint8_t durable = 0;

  std::uint8_t written_acks = 0;
  Hit hit = Hit::kUnknown;
  Type type = Type::kReply;
  std::uint8_t taken = 0;         // kHasRemoved and kHasPopped
  std::uint8_t has_position = 0;  // it is a logged write, and `tag` is its position in the entry

  LogPosition logged_at() const {
    return has_position != 0 ? LogPosition::at(Index(index), static_cast<std::uint16_t>(tag))
                             : LogPosition();
  }
};

static_assert(std::has_unique_object_representations_v<CallHead> && sizeof(CallHead) == 20);
static_assert(std::has_unique_object_representations_v<ReplyHead> && sizeof(ReplyHead) == 88);

inline bool is_notice(const ReplyHead& head) {
  return head.type == ReplyHead::Type::kWaiting || head.type == ReplyHead::Type::kGrant;
}

inline Bytes record_error(const Error& error) {
  Bytes recorded;
  kv::ReplyRecorder(recorded).error(error);
  return recorded;
}

}  // namespace kvorum::node
