// The dial (docs/developing/consistency.md): which promise a request asks for, and what an answer
// says it got.
#pragma once

#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"
#include "base/time.h"
#include "model/dot.h"
#include "model/entry.h"

namespace kvorum {

enum class LevelKind : std::uint8_t {
  kLinearizable,
  kSequential,
  kBounded,  // by age or by versions
  kPrefix,
  kCausal,
  kSession,
  kEventual,
  kQuorum,  // by counts: w and r, 0 = not named
  kAll,
  kLease,
};

// A level as asked for. Words: linearizable sequential bounded:200ms bounded:5v prefix causal
// session eventual one quorum all, w=2 r=2 w=2,r=1, and 1 / 9 for one / all. Behind those of
// counts,
// ",sloppy": nodes that hold no replica may stand in for those that are down.
struct Level {
  LevelKind kind = LevelKind::kLinearizable;
  std::int32_t bound_ms = -1;        // kBounded by age
  std::int32_t bound_versions = -1;  // kBounded by versions
  std::uint8_t w = 0;                // kQuorum with counts; both 0 = the word `quorum`
  std::uint8_t r = 0;
  bool sloppy = false;

  friend bool operator==(const Level&, const Level&) = default;
};

Result<Level> parse_level(ByteView word);
std::string to_string(const Level& level);

// The group of requests in which the statistics count one.
struct LevelClass {
  LevelKind kind = LevelKind::kLinearizable;
  bool write = false;
};
inline LevelClass class_of(const Level& level, bool write) {
  const bool is_one = level.w == 1 && level.r == 1 && level.kind == LevelKind::kQuorum;
  return {is_one ? LevelKind::kEventual : level.kind, write};
}

// How an answer was come by.
enum class Path : std::uint8_t { kLog, kReadIndex, kLocal, kNone, kCoordinator, kLease };
const char* to_string(Path path);

// What chose a request's level, in order of precedence.
enum class LevelSource : std::uint8_t {
  kRequest,
  kConnection,
  kPrefix,
  kUser,
  kKeyspace,
  kCluster
};
const char* to_string(LevelSource source);

// What a request got, as numbers; formatted only when asked for (KV.RECEIPT).
struct Receipt {
  Level asked;
  Level met;
  Path path = Path::kNone;
  LevelSource source = LevelSource::kCluster;
  PartitionId partition;
  Index index;                 // log index at which a read was served or a write took effect
  Version version;             // of the row written or read by GET; packed 0 for all else
  std::uint32_t tag = 0;       // of the value read by GET (model/command.h)
  std::uint16_t position = 0;  // of a write, among the commands of its log entry
  Term term;
  std::uint8_t replicas = 0;  // that are known to hold it: majority for a committed write, 1 for a
                              // local read; acks or answers of a leaderless keyspace
  std::int64_t age_ms = -1;   // bound on a read's age where one is known
  bool durable = false;       // on a majority's disks; leaderless: on those of `replicas`
  bool divided = false;  // among partitions by scope=partition; the rest describes the first part
  // KV.RANGE, only for HTTP listings: one MGET can read the values of its page.
  bool suits_mget = false;
  std::uint64_t client = 0;  // request id: (client, seq), 0 for reads
  std::uint64_t seq = 0;
  Outcome outcome = Outcome::kDefinite;
  NodeId node;  // that answered
  // Leaderless keyspaces alone.
  bool leaderless = false;
  bool merges = false;           // conflict=merge; only for the protocols that depend on it
  bool decided_locally = false;  // it needed conditions=local
  NodeId coordinator;
  Dot dot;                 // of the write; of the newest sibling read, if there is one
  bool wrote = false;      // a write that its coordinator has
  bool stand_ins = false;  // a sloppy quorum: nodes that hold no replica are among `replicas`
  bool refilling = false;  // a read: nobody was left but who may have lost rows
  std::size_t siblings = 0;
};

// A session's position, as KV.SESSION hands it out: text "kv1-<cluster>-<partition>-<index>" in
// hex.
struct SessionToken {
  ClusterId cluster;
  PartitionId partition;
  Index index;
};
Result<SessionToken> parse_token(ByteView text);
std::string to_string(const SessionToken& token);

}  // namespace kvorum
