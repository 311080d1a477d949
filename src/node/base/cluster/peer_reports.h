// The receiving side of a periodic report: the latest one of each node, until it expires.
// report_sender.h has the sending side.
#pragma once

#include <map>
#include <utility>

#include "node/base/cluster/membership.h"
#include "node/base/runtime.h"

namespace kvorum::node {

// Invariants: there is at most one report per key, and only latest() returns an expired one. The
// expired reports of former members are deleted before a key is added.
template <class Report, class Key = NodeId>
class PeerReports {
 public:
  struct Entry {
    NodeId from;
    Report report;
    Instant arrived;
    Duration lifetime;
  };

  PeerReports(const Runtime& runtime, const Membership& membership, Duration lifetime)
      : runtime_(runtime), membership_(membership), lifetime_(lifetime) {}

  void put(NodeId from, Report report) { put(from, from, std::move(report)); }
  // With a lifetime of its own.
  void put_for(Duration lifetime, NodeId from, Report report) {
    put(from, std::move(report));
    entries_.at(from).lifetime = lifetime;
  }
  // For reports about something other than their sender.
  void put(Key key, NodeId from, Report report) {
    if (!entries_.contains(key)) {
      std::erase_if(entries_, [this](const auto& item) {
        return is_expired(item.second) && !membership_.contains(item.second.from);
      });
    }
    entries_.insert_or_assign(key, Entry{from, std::move(report), runtime_.now().mono, lifetime_});
  }
  void erase_if(const auto& condition) { std::erase_if(entries_, condition); }

  // Null if there is none, or it has expired.
  const Report* find(Key key) const {
    const auto found = entries_.find(key);
    return found == entries_.end() || is_expired(found->second) ? nullptr : &found->second.report;
  }
  // The same, however old it is.
  const Report* latest(Key key) const {
    const auto found = entries_.find(key);
    return found == entries_.end() ? nullptr : &found->second.report;
  }
  // Calls visit(key, entry) for each report that has not expired.
  void each(const auto& visit) const { visit_recent(*this, visit); }
  void each(const auto& visit) { visit_recent(*this, visit); }

 private:
  bool is_expired(const Entry& entry) const {
    return runtime_.now().mono - entry.arrived > entry.lifetime;
  }
  static void visit_recent(auto& self, const auto& visit) {
    for (auto& [key, entry] : self.entries_) {
      if (!self.is_expired(entry)) {
        visit(key, entry);
      }
    }
  }

  const Runtime& runtime_;
  const Membership& membership_;
  Duration lifetime_;
  std::map<Key, Entry> entries_;
};

}  // namespace kvorum::node
