// The table of all that CONFIG reports and changes. The cluster-wide values share one key of group
// 0.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "node/base/cluster/metadata_change.h"

namespace kvorum::node {

// Parses a size with the units and the error message of Redis: k is 1000 bytes, and kb 1024.
Result<std::uint64_t> parse_memory_value(ByteView text);

class Settings {
 public:
  enum class Scope : std::uint8_t {
    kFixed,    // it has only `current`
    kNode,     // until the node restarts
    kCluster,  // durable
  };
  struct Definition {
    ByteView name;  // lower case
    Scope scope = Scope::kCluster;
    Bytes default_value = {};  // of a cluster-wide setting
    // Validates a client's value, and returns the form to store.
    std::function<Result<Bytes>(ByteView)> normalize = nullptr;
    // Receives that form. For a cluster-wide setting: whenever any of them has changed.
    std::function<void(ByteView)> apply = nullptr;
    // Returns the value in effect, unless that is always the stored one.
    std::function<Bytes()> current = nullptr;
  };
  using Values = std::map<Bytes, Bytes, std::less<>>;

  Settings(const MetadataChange::Deps& changes) : changes_(changes) {}

  void define(Definition definition) { definitions_.push_back(std::move(definition)); }
  const std::vector<Definition>& definitions() const { return definitions_; }
  // Ignores case. Null if there is no such setting.
  const Definition* find(ByteView name) const;
  ByteView stored_value(const Definition& definition) const;
  Bytes current_value(const Definition& definition) const;

  // Adopts what group 0 has applied. Returns whether that differs.
  bool refresh();
  // The value of their key in group 0.
  static Bytes encode(std::uint64_t version, const Values& values);
  // The number of changes that group 0 has applied.
  static std::uint64_t version_in(const kv::Machine& group0);
  // The request stores the normalized values, waits for the reachable nodes, calls `on_stored` and
  // replies OK.
  Result<RequestPtr> make_change(Values values, std::function<void()> on_stored) const;

 private:
  const MetadataChange::Deps& changes_;
  std::vector<Definition> definitions_;
  std::uint64_t version_ = 0;
  Values values_;
};

}  // namespace kvorum::node
