#include "node/cluster/client_memory_setting.h"

#include <cstdint>
#include <optional>

#include "base/ascii.h"
#include "base/parse.h"

namespace kvorum::node {
namespace {

// Returns each node to its own limit.
constexpr ByteView kOwnClientLimit = "default";

std::optional<std::uint64_t> parse_percentage(ByteView text) {
  return text.ends_with('%') ? parse_number<std::uint64_t>(text.substr(0, text.size() - 1))
                             : std::nullopt;
}

Result<Bytes> normalize_client_limit(ByteView text) {
  if (same_word(text, "DEFAULT")) {
    return Bytes(kOwnClientLimit);
  }
  if (const auto percent = parse_percentage(text)) {
    if (*percent > 100) {
      return fail(ErrorCode::kGeneric, "percentage argument must be less or equal to 100");
    }
    return std::to_string(*percent) + (*percent == 0 ? "" : "%");
  }
  return parse_memory_value(text).map([](std::uint64_t bytes) { return std::to_string(bytes); });
}

}  // namespace

ClientMemorySetting::ClientMemorySetting(ClientMemory& memory, ClusterSettings& settings,
                                         std::size_t memory_budget)
    : configured_bytes_(memory.limit() == SIZE_MAX ? 0 : memory.limit()),
      configured_text_(std::to_string(configured_bytes_)) {
  settings.define({"maxmemory-clients", configured_text_, normalize_client_limit,
                   [this, &memory, memory_budget](ByteView text) {
                     const auto share = memory_budget * parse_percentage(text).value_or(0) / 100;
                     memory.set_limit(
                         share > 0 ? share : parse_memory_value(text).value_or(configured_bytes_));
                   }});
}

}  // namespace kvorum::node
