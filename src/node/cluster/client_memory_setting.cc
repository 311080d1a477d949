#include "node/cluster/client_memory_setting.h"

#include <cstdint>

#include "base/ascii.h"

namespace kvorum::node {
namespace {

// Returns each node to its own limit.
constexpr ByteView kOwnClientLimit = "default";

Result<Bytes> normalize_client_limit(ByteView text) {
  if (same_word(text, "DEFAULT")) {
    return Bytes(kOwnClientLimit);
  }
  return parse_memory_value(text).map([](std::uint64_t bytes) { return std::to_string(bytes); });
}

}  // namespace

ClientMemorySetting::ClientMemorySetting(ClientMemory& memory, ClusterSettings& settings)
    : configured_bytes_(memory.limit() == SIZE_MAX ? 0 : memory.limit()),
      configured_text_(std::to_string(configured_bytes_)) {
  settings.define({"maxmemory-clients", configured_text_, normalize_client_limit,
                   [this, &memory](ByteView text) {
                     memory.set_limit(parse_memory_value(text).value_or(configured_bytes_));
                   }});
}

}  // namespace kvorum::node
