// Finds out why links fail, from what both ends report about them and about their injected faults.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "health/availability.h"
#include "model/cluster/fault.h"

namespace kvorum::status {

struct FailingLink {
  enum class Cause : std::uint8_t {
    kInjected,
    kFull,    // it may still pass probes
    kOneWay,  // messages from `from` do not reach `to`
    kDown,
  };

  NodeId from;  // the lower id, unless it is kOneWay
  NodeId to;
  Cause cause = Cause::kDown;
  bool reverse_works = false;  // of kOneWay; false if that is unknown

  bool joins(NodeId a, NodeId b) const { return (from == a && to == b) || (from == b && to == a); }
};

struct InjectedFault {
  std::string rule;  // without its remaining time
  FaultCommand command;
  bool fails_link = false;
};

// Every silent node either is in cut_off(), and then an end of one of links(), or appears in none.
class LinkDiagnosis {
 public:
  // The arguments must outlive it.
  LinkDiagnosis(const HealthFacts& facts, const Availability& availability);

  // The nodes that answer nobody, and whose links explain that. They need not be started.
  const NodeIds& cut_off() const { return cut_off_; }
  // Between nodes that are running or cut off.
  const std::vector<FailingLink>& links() const { return links_; }
  // At the nodes whose reports arrive, ordered by rule.
  const std::vector<InjectedFault>& faults() const { return faults_; }

 private:
  void read_faults();
  bool is_cut_off(const NodeFacts& node) const;
  void add_link(NodeId a, NodeId b);
  const NodeFacts* find_node(NodeId id) const;
  const Link* reported_link(NodeId from, NodeId to) const;
  std::optional<bool> delivers(NodeId from, NodeId to) const;
  bool is_full(NodeId a, NodeId b) const;

  const HealthFacts& facts_;
  const Availability& availability_;
  NodeIds cut_off_;
  std::vector<FailingLink> links_;
  std::vector<InjectedFault> faults_;
};

}  // namespace kvorum::status
