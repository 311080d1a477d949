// No strong read returns a key or field whose TTL has ended in real time, and none ends early.
#include <fmt/format.h>

#include <array>
#include <cstdint>
#include <string>

#include "sim/engine/load.h"

namespace kvorum::sim {
namespace {

class StrongExpiry final : public Load {
 public:
  explicit StrongExpiry(World& world) : Load(world, "strong expiry") {}

  void prepare() override {
    for (std::int64_t i = 0; i < options_.strong_expiries; ++i) {
      probe(fmt::format("timed{}", i), random_.chance(1, 3));
    }
  }

 private:
  static constexpr std::int64_t kTtlMs = 600;
  // For the rounding of clocks, and a message that is slower than the usual round trip.
  static constexpr Duration kSlack = 5ms;
  static constexpr Duration kRate = std::chrono::microseconds(60);  // per ms: steering and drift

  Target any_target() { return {caller_.any_node(random_)}; }

  void probe(const std::string& key, bool is_field) {
    const auto ttl = fmt::to_string(kTtlMs);
    const auto sent = cluster_.now();
    caller_.insist(any_target(),
                   is_field ? Caller::Args{"HSETEX", key, "PX", ttl, "FIELDS", "1", "f", "v"}
                            : Caller::Args{"SET", key, "v", "PX", ttl});
    const auto reply =
        caller_.insist(any_target(), is_field ? Caller::Args{"HPTTL", key, "FIELDS", "1", "f"}
                                              : Caller::Args{"PTTL", key});
    const auto left_ms = reply.elements.empty() ? reply.integer : reply.elements[0].integer;
    if (left_ms < 0) {
      if (cluster_.now() - sent < kTtlMs * (1ms - kRate) - kSlack) {
        cluster_.fail(Failure::kSafety, "keys expire on time", key + " is gone before its TTL");
      }
      return;
    }
    caller_.run_for(left_ms * (1ms + kRate) + kSlack);
    constexpr std::array kLevels = {"linearizable", "lease"};
    const std::array<Caller::Args, 3> reads = {
        Caller::Args{"EXISTS", key}, Caller::Args{"KEYS", key},
        is_field ? Caller::Args{"HLEN", key} : Caller::Args{"GET", key}};
    auto read = reads.at(random_.below(reads.size()));
    read.insert(read.begin(), {"KV.AT", kLevels.at(random_.below(kLevels.size()))});
    const auto found = caller_.insist(any_target(), read);
    ++counts_["strong expiries checked"];
    if (found.integer > 0 || found.text == "v" || !found.elements.empty()) {
      cluster_.fail(Failure::kSafety, "keys expire on time",
                    fmt::format("{} at {} finds {} after its TTL", read[2], read[1], key));
    }
  }
};

}  // namespace

const LoadType kStrongExpiry = {.create = create_load<StrongExpiry>};

}  // namespace kvorum::sim
