// Brings node 3 of three back with data that the others cannot accept as it is: on an older copy of
// its directory, or after its replica was fenced with a write that only it has.
#include <algorithm>
#include <string>

#include "model/cluster/meta.h"
#include "sim/engine/load.h"

namespace kvorum::sim {
namespace {

class ReturnDrill final : public Load {
 public:
  explicit ReturnDrill(World& world) : Load(world, "returning node") {}

  void drill() override {
    if (cluster_.failure() != Failure::kNone || options_.nodes != 3) {
      return;
    }
    if (options_.fenced_writes != 0) {
      fence_a_writer();
    }
    if (options_.older_copy != 0) {
      start_from_older_copy();
    }
  }

 private:
  static constexpr NodeId kWitness{1};
  static constexpr NodeId kOther{2};
  static constexpr NodeId kReturning{3};

  Server& returning() { return *cluster_.servers().at(kReturning); }

  void expect(bool holds, const char* invariant, const std::string& why) {
    if (!holds) {
      cluster_.fail(Failure::kSafety, invariant, why);
    }
  }

  // The other node is down meanwhile, so it cannot tell that the copy is an older one.
  void start_from_older_copy() {
    constexpr const char* kInvariant = "a copied directory loses no acknowledged write";
    caller_.insist({kWitness}, {"SET", "copied", "old"});
    caller_.run_for(1s);
    cluster_.kill(kOther);
    cluster_.kill(kReturning);
    auto copy = returning().store().copy();
    cluster_.start(kReturning);
    caller_.insist({kWitness}, {"SET", "copied", "new"});
    caller_.run_for(1s);
    cluster_.kill(kWitness);
    cluster_.kill(kReturning);
    returning().use_copy(std::move(copy));
    cluster_.start(kReturning);
    cluster_.start(kOther);
    caller_.run_for(3s);
    expect(caller_.await({kOther}, {"GET", "copied"}).is_error(), kInvariant,
           "a read succeeds without the only node that has the last write");
    cluster_.start(kWitness);
    expect(caller_.insist({kOther}, {"GET", "copied"}).text == "new", kInvariant,
           "the write is missing when all nodes are back");
    const auto votes = [this] {
      return returning().running() &&
             returning().node().group(kMetaPartition)->has_committed_vote();
    };
    caller_.run_for(1s);
    expect(caller_.run_until(60s, votes), kInvariant, "the node does not regain its vote");
    ++counts_["starts from an older copy"];
  }

  void fence_a_writer() {
    constexpr const char* kInvariant = "a fenced replica saves its own writes";
    const Target target{kReturning, "own"};
    caller_.insist({kReturning}, {"KV.KEYSPACE", "CREATE", target.keyspace, "leaderless"});
    caller_.run_for(1s);
    caller_.insist(target, {"KV.AT", "all", "SET", "shared", "v"});
    for (const auto node : {kWitness, kOther}) {
      cluster_.network().cut(kReturning, node);
    }
    caller_.insist(target, {"KV.AT", "w=1", "SET", "only-here", "v"});
    caller_.run_for(2s);
    cluster_.kill(kReturning);
    for (const auto node : {kWitness, kOther}) {
      cluster_.network().heal(kReturning, node);
    }
    caller_.run_for(1ms * options_.fence_ms + 15s);
    cluster_.start(kReturning);
    const auto is_saved = [this] {
      return std::ranges::any_of(returning().archive().complete, [](const auto& file) {
        return file.second.contains("only-here");
      });
    };
    expect(caller_.run_until(10s, is_saved), kInvariant, "no file has the write");
    caller_.run_for(1s);
    caller_.insist(target, {"KV.AT", "all", "SET", "shared", "w"});
    ++counts_["fenced writes saved"];
  }
};

}  // namespace

const LoadType kReturnDrill = {.create = create_load<ReturnDrill>};

}  // namespace kvorum::sim
