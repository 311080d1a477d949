// A write gets a higher version than all that were acknowledged before it was sent, also if a
// recovery has lost those, and in a cluster that was restored from an older backup. This assumes
// correct clocks.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "sim/engine/load.h"

namespace kvorum::sim {
namespace {

class CarriedVersions final : public Load {
 public:
  explicit CarriedVersions(World& world) : Load(world, "carried versions") {}

  void start() override {
    if (options_.version_ms > 0) {
      repeat(std::chrono::milliseconds(options_.version_ms), [this] {
        caller_.call({caller_.any_node(random_)}, write(),
                     [this, floor = highest_](const wire::Reply& reply) {
                       highest_ = std::max(highest_, checked_version(reply, floor));
                     });
      });
    }
  }

  void check_restored(Caller& restored, const BackupFile& /*file*/) override {
    if (options_.version_ms > 0 &&
        checked_version(restored.insist({restored.any_node(random_)}, write()), highest_) > 0) {
      ++counts_["versions checked after a restore"];
    }
  }

 private:
  static Caller::Args write() { return {"KV.RECEIPT", "SET", "versioned", "v"}; }

  // Returns 0 if the write has failed.
  std::int64_t checked_version(const wire::Reply& reply, std::int64_t floor) {
    if (reply.elements.size() != 2 || reply.elements[0].is_error()) {
      return 0;
    }
    const auto version = wire::field_of(reply.elements[1], "version").integer;
    ++counts_["versions checked"];
    if (version <= floor) {
      cluster_.fail(Failure::kSafety, "versions are never reused",
                    fmt::format("a write gets version {} after {}", version, floor));
    }
    return version;
  }

  std::int64_t highest_ = 0;
};

}  // namespace

const LoadType kCarriedVersions = {.create = create_load<CarriedVersions>};

}  // namespace kvorum::sim
