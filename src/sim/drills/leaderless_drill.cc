// In a cluster of three nodes at rest, sends contexts to other keys, and changes a prefix policy
// between two levels that overlap themselves but not each other. Then runs check_layouts().
#include <fmt/format.h>

#include <string>
#include <utility>

#include "model/levels/level.h"
#include "sim/drills/layout_check.h"
#include "sim/engine/load.h"

namespace kvorum::sim {
namespace {

class LeaderlessDrill final : public Load {
 public:
  explicit LeaderlessDrill(World& world) : Load(world, "leaderless drill") {}

  void drill() override {
    if (options_.leaderless_drill == 0 || cluster_.failure() != Failure::kNone) {
      return;
    }
    for (const char* name : {kOwn, kOther}) {
      caller_.insist({kNode}, {"KV.KEYSPACE", "CREATE", name, "leaderless", "partitions=1"});
    }
    check_contexts();
    for (int i = 0; i < 3; ++i) {
      caller_.insist({kNode}, {"KV.POLICY", "SET", kOwn, "a:", "w=3,r=1"});
      check_transition();
    }
    check_layouts(caller_);
  }

 private:
  static constexpr NodeId kNode{1};
  static constexpr const char* kOwn = "drilled";
  static constexpr const char* kOther = "drilled2";
  static constexpr const char* kContextRule = "another key refuses a context";
  static constexpr const char* kPrefixRule = "a change of a prefix policy keeps quorums";

  // A field of a write's receipt; empty if the write has failed.
  std::string write_and_report(const char* key, const char* name) {
    const auto reply = caller_.await({kNode, kOwn}, {"KV.RECEIPT", "SET", key, "1"});
    return reply.elements.size() == 2 && !reply.elements.front().is_error()
               ? wire::field_of(reply.elements.back(), name).text
               : std::string();
  }

  void check_contexts() {
    std::string context;
    const bool has_hash = caller_.run_until(30s, [&] {
      context = write_and_report("own", "context");
      return context.contains('-');
    });
    if (!has_hash) {
      cluster_.fail(Failure::kSafety, kContextRule, "no context has a hash");
      return;
    }
    for (const auto& [keyspace, key] : {std::pair(kOwn, "other"), std::pair(kOther, "own")}) {
      if (!caller_.insist({kNode, keyspace}, {"KV.CONTEXT", context, "SET", key, "2"}).is_error()) {
        cluster_.fail(Failure::kSafety, kContextRule,
                      fmt::format("'{}' in '{}' accepts a foreign context", key, keyspace));
      }
    }
  }

  bool is_in_transition() const {
    const auto* keyspace = cluster_.table().find(ByteView(kOwn));
    return keyspace != nullptr && keyspace->transition.has_value();
  }

  // Until the transition ends, some node may read with R = 1, so every write needs W = 3.
  void check_transition() {
    is_answered_ = false;
    caller_.call(
        {kNode}, {"KV.POLICY", "SET", kOwn, "a:", "w=1,r=3"},
        [this](const wire::Reply&) { is_answered_ = true; }, 20s);
    const bool ended = caller_.run_until(60s, [this] {
      const auto met = parse_level(write_and_report("a:1", "met"));
      if (met && met->w == 1 && is_in_transition()) {
        cluster_.fail(Failure::kSafety, kPrefixRule, "a write uses W = 1 during the transition");
      }
      return is_answered_ && !is_in_transition();
    });
    if (!ended && cluster_.failure() == Failure::kNone) {
      cluster_.fail(Failure::kLiveness, "not converged", "a prefix policy stays in transition");
    }
  }

  bool is_answered_ = false;
};

}  // namespace

const LoadType kLeaderlessDrill = {.create = create_load<LeaderlessDrill>};

}  // namespace kvorum::sim
