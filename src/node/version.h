// What the nodes of a cluster may log, send and store is numbered: the cluster's version is the
// newest one that all of them can read (docs/internals/cluster.md, Versions). Ask
// VersionGate::allows() before writing what an older one cannot read.
#pragma once

#include <cstdint>

#include "base/error.h"
#include "model/command.h"
#include "store/store.h"

namespace kvorum::node {

inline constexpr std::uint32_t kFirstVersion = 1;  // of programs that say none
using kvorum::kNewestVersion;

// The cluster version that introduced each feature.
inline constexpr std::uint32_t kVoterRecoverySince = 2;
inline constexpr std::uint32_t kTransactionsSince = 3;
inline constexpr std::uint32_t kLargeSince = 5;    // collections in chunks
inline constexpr std::uint32_t kUsersSince = 4;    // in the metadata
inline constexpr std::uint32_t kCallersSince = 5;  // scripts of users who may not do everything
inline constexpr std::uint32_t kQuotasSince = 5;   // of users
inline constexpr std::uint32_t kTagsSince = 5;     // of values (model/command.h)
inline constexpr std::uint32_t kDeletionTrackingSince = 6;
inline constexpr std::uint32_t kPubSubSince = 6;
inline constexpr std::uint32_t kSettingsSince = 6;
inline constexpr std::uint32_t kSessionsSince = 3;  // the level `session`
inline constexpr std::uint32_t kCausalSince = 4;
inline constexpr std::uint32_t kClusterPasswordSince = 6;
inline constexpr std::uint32_t kSentinelSince = 6;
inline constexpr std::uint32_t kDigestCheckSince = 6;
inline constexpr std::uint32_t kEvaluationSince = 6;
inline constexpr std::uint32_t kBackupSince = 6;
inline constexpr std::uint32_t kMembershipSince = 6;
inline constexpr std::uint32_t kStalenessSince = 6;
inline constexpr std::uint32_t kLeasesSince = 7;
inline constexpr std::uint32_t kSeriesSince = 7;
inline constexpr std::uint32_t kCallerNamesSince = 7;  // in the permissions of a script
inline constexpr std::uint32_t kProgressSince = 7;     // reports of long work, and settable limits
inline constexpr std::uint32_t kPoliciesSince = 7;
inline constexpr std::uint32_t kMergeSince = 7;  // conflict=merge
inline constexpr std::uint32_t kLastBackupSince = 7;
inline constexpr std::uint32_t kQueuedScriptLoadSince = 7;
inline constexpr std::uint32_t kReplaceableRefusalsSince = 7;  // of KV.ONCE
inline constexpr std::uint32_t kHorizonsSince = 8;             // dynamo::Core::enable_version8()
inline constexpr std::uint32_t kInheritedCountsSince = 8;      // of a level such as r=3
inline constexpr std::uint32_t kDatabaseRulesSince = 8;        // db= and resetdbs
inline constexpr std::uint32_t kAdviceEvidenceSince = 8;       // Observations::Format
// conditions=local, and with conflict=merge transactions, ZADD GT and PFADD.
inline constexpr std::uint32_t kLocalConditionsSince = 9;
inline constexpr std::uint32_t kScriptRedirectsSince = 10;
inline constexpr std::uint32_t kPlacementSince = 11;  // replicas= and zones
// Forwarding, replicas= in all ordered keyspaces, and scope=partition.
inline constexpr std::uint32_t kForwardingSince = 12;
inline constexpr std::uint32_t kLifetimesSince = 13;        // dynamo/merge/lifetimes.h
inline constexpr std::uint32_t kExpiryAgreementSince = 13;  // dynamo/deadlines.h
inline constexpr std::uint32_t kConfirmedPopsSince = 14;    // in lanes
inline constexpr std::uint32_t kLaneBoundsSince = 14;       // Session::lower_bound()
inline constexpr std::uint32_t kFullHostsSince = 14;        // ReplyHead::Type::kRefused
inline constexpr std::uint32_t kRemoteTrackingSince = 14;   // without a replica
inline constexpr std::uint32_t kRelayHandoverSince = 14;    // at a clean stop
inline constexpr std::uint32_t kReplicaQueriesSince = 14;   // from a node without a replica
inline constexpr std::uint32_t kPeerHealthSince = 15;       // HealthReport
inline constexpr std::uint32_t kTransferWindowsSince = 15;  // of backups and lanes
inline constexpr std::uint32_t kLeaderZonesSince = 15;      // leaders=
// Stalled disks in HealthReport, cancelled removals, and members that are away.
inline constexpr std::uint32_t kHealingSince = 16;
inline constexpr std::uint32_t kKeyspaceLimitsSince = 17;  // maxmemory=, and ColdnessReport
inline constexpr std::uint32_t kWritePermitsSince = 17;
inline constexpr std::uint32_t kSplitValuesSince = 17;
inline constexpr std::uint32_t kStoredDigestsSince = 18;
inline constexpr std::uint32_t kGrowthLimitsSince = 19;  // kLimitsGrowth
inline constexpr std::uint32_t kCommitOffersSince = 19;
inline constexpr std::uint32_t kFollowerLeasesSince = 19;  // leaseholders=all
inline constexpr std::uint32_t kFeedsSince = 20;
inline constexpr std::uint32_t kLostWritersSince = 20;     // Placement::lost
inline constexpr std::uint32_t kScatteredDumpsSince = 20;  // in leaderless keyspaces
inline constexpr std::uint32_t kPopChainsSince = 20;       // kFollowsPop

// What this disk knows of its cluster's version. kFormat: newer than this program.
Result<std::uint32_t> read_version(const store::Store& store);
store::Operation put_version(std::uint32_t version);

}  // namespace kvorum::node
