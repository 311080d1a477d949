// When a peer counts as silent, congested, crashing or distant. The limits differ by purpose: a
// choice that is cheap to reverse reacts sooner. Raft's own timeouts are options of the node.
#pragma once

#include "base/time.h"

namespace kvorum {

// Between the probes that a node sends to each peer, regardless of writes.
inline constexpr Duration kProbeInterval = 250ms;

// A peer is silent once no probe has passed in both directions for this long.
inline constexpr Duration kProbeOverdue = 3 * kProbeInterval;
// ... or for so many round trips, if that is longer: the delays of a long link vary more.
inline constexpr int kOverdueRoundTrips = 3;
// The same for a new link, whose first exchange takes up to two intervals and a round trip.
inline constexpr Duration kFirstAnswerTimeout = kProbeOverdue + 2 * kProbeInterval;
// Large writes wait this much longer for the permit of a silent peer. A busy node misses probes
// too, and needs its window most.
inline constexpr Duration kPermitSilence = 1s;
// A node becomes unready once its leader has been silent for this long, plus two election timeouts.
// A load balancer takes seconds to readmit it, so a few late probes must not suffice.
inline constexpr Duration kUnreadySilence = 1s;
// The leader balancer samples the links once a second, and acts on a fault after this many
// samples. A shorter fault may only mean that some reports are late.
inline constexpr int kLastingFaultSamples = 3;
// Sentinel reports a node as down after this many election timeouts without a heartbeat.
inline constexpr int kSentinelDownTimeouts = 3;
// A lane waits no longer for a silent host if there is a better one, unless that host still leads.
inline constexpr Duration kReplacedHostSilence = 1s;
// A host suspends the blocked commands of a silent origin. This is one tick less than a second,
// which is the longest that such an origin may delay a job.
inline constexpr Duration kOriginSilence = 900ms;

// A probe that takes this much longer than the distance explains has waited in a full link.
inline constexpr Duration kCongestedDelay = kProbeInterval;
// Bytes may move in only one direction, so congestion explains no longer silence than this.
inline constexpr Duration kMaxCongestedSilence = 15s;
// The link to a peer that answers is full if even its shortest round trip is this long, or if
// messages have been waiting for it for this long.
inline constexpr Duration kFullLinkRoundTrip = 2 * kProbeOverdue;
inline constexpr Duration kFullLinkBacklog = 5s;

// A peer is in a crash loop after this many runs in a row that crashed before kShortRun.
inline constexpr int kCrashLoopRuns = 3;
inline constexpr Duration kShortRun = 300s;
// The loop has ended once a run has lasted twice as long as the one before, plus this margin.
inline constexpr Duration kCrashLoopMargin = 2s;
// A peer that stays away for this long is merely down.
inline constexpr Duration kCrashLoopAbsence = 600s;

// Transfer windows treat a shorter round trip as none.
inline constexpr Duration kMinWindowRoundTrip = 2ms;
// Replicas and hosts whose round trips differ by less are equally near.
inline constexpr Duration kRoundTripTie = 5ms;
// A peer is distant if no round trip has been this short for so long that load cannot explain it.
inline constexpr Duration kNearRoundTrip = 10ms;
inline constexpr Duration kDistantAfter = 10s;
// A leader that is this close to a majority is never moved because of its distance.
inline constexpr Duration kNearLeaderRoundTrip = 20ms;

}  // namespace kvorum
