// Collects the digests that replicas report for check entries, and decides whether this replica
// agrees with a majority of the voters. Every replica decides for itself, the leader included.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/time.h"

namespace kvorum::node {

class DigestTally {
 public:
  static constexpr std::size_t kMaxChecks = 64;  // the oldest are forgotten
  static constexpr Duration kReportTimeout = 3s;

  struct Verdict {
    // In rising order of severity.
    enum class Kind : std::uint8_t {
      kNone,        // nothing is wrong so far
      kUnverified,  // too few reports arrived in time
      kNoMajority,  // the reports differ, and no digest has a majority
      kOutvoted,    // this replica is wrong
    };
    Kind kind = Kind::kNone;
    Index index = {};
    NodeId witness = {};  // kOutvoted: a replica that has the right digest
  };

  explicit DigestTally(NodeId self) : self_(self) {}

  // This replica applied a check entry. It has no digest if it knows that its data is damaged.
  void applied(Index index, std::optional<std::uint64_t> digest, Instant now);
  void reported(NodeId node, Index index, std::uint64_t digest, bool chosen);
  Verdict decide(const std::vector<NodeId>& voters, Instant now);
  // This replica's state was replaced, so its earlier digests no longer count.
  void reset();

  // The operator's choice: this replica's digest is the right one until a majority shares it.
  void choose() { choose({}, Index()); }
  // A recovery's choice. Its heir is the only voter at first, so the majority also counts the other
  // `replicas`. Checks up to `log_end` do not end the choice, because lost nodes reported them.
  void choose(std::vector<NodeId> replicas, Index log_end);
  bool chosen() const { return chosen_; }
  bool precedes_choice(Index index) const { return chosen_ && index <= chosen_after_; }

  bool has_applied(Index index) const;          // as a check entry
  Index verified() const { return verified_; }  // the last check passed; 0: none
  std::optional<std::uint64_t> verified_digest(Index index) const;

 private:
  struct Check {
    std::map<NodeId, std::uint64_t> digests;
    NodeId chosen;
    std::optional<Instant> applied_at;
    bool passed = false;
  };

  void trim();
  static NodeId member_of_majority(const Check& check, const std::vector<NodeId>& voters);
  bool agrees_with(const Check& check, NodeId node) const;
  bool ends_choice(Index index, const Check& check, std::vector<NodeId> voters) const;

  NodeId self_;
  std::map<Index, Check> checks_;
  Index verified_;
  bool chosen_ = false;
  std::vector<NodeId> chosen_among_;
  Index chosen_after_;
};

}  // namespace kvorum::node
