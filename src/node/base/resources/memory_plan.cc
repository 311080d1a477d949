#include "node/base/resources/memory_plan.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kPlanMiB = std::size_t{1} << 20;
// What even the smallest busy node needs besides its data.
constexpr std::size_t kBesideDataBytes = 256 * kPlanMiB;
// A small budget on a large machine still allows a union of a million members, and many clients.
constexpr std::size_t kOrdinaryCommandBytes = 256 * kPlanMiB;
constexpr std::size_t kOrdinaryClientBytes = 128 * kPlanMiB;
constexpr std::size_t kMinClientBytes = 32 * kPlanMiB;
constexpr std::size_t kMinWorkBytes = 16 * kPlanMiB;

}  // namespace

MemoryShares divide_memory(std::size_t share, std::optional<std::size_t> budget) {
  const auto data = std::max((share - std::min(share, kBesideDataBytes)) / 8 * 5, share / 8);
  MemoryShares shares{.budget = budget.value_or(data),
                      .clients = std::max(share / 8, kMinClientBytes),
                      .command = share / 4};
  const auto wanted_clients = std::max(shares.budget, kOrdinaryClientBytes);
  if (share == 0) {
    shares.clients = wanted_clients;
  } else if (shares.budget != 0) {
    shares.keys = std::max(data, shares.budget);
    shares.clients = std::min(shares.clients, wanted_clients);
    shares.command = std::min(shares.command, std::max(shares.budget, kOrdinaryCommandBytes));
  }
  return shares;
}

std::size_t work_memory_limit(std::size_t share, std::size_t budget) {
  if (budget == 0 || share == 0) {
    return std::max((budget == 0 ? SIZE_MAX : budget) / 8, kMinWorkBytes);
  }
  // A node with a small configured budget plans for the share that has this budget by default.
  const auto data = std::min(budget, share);
  const auto planned = std::min(share, data / 5 * 8 + kBesideDataBytes);
  const auto taken = data + divide_memory(planned).clients + plan_memory(data).fixed_bytes();
  return std::max(planned - std::min(planned, taken), kMinWorkBytes);
}

}  // namespace kvorum::node
