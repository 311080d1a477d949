#include "node/base/cluster/value_limit.h"

#include <algorithm>
#include <string>

namespace kvorum::node {

ValueLimit::ValueLimit(const Options& options, Settings& settings)
    : options_(options), bytes_(options.kv.max_value_bytes) {
  const auto normalize = [this](ByteView text) {
    return parse_memory_value(text).and_then([this](std::uint64_t bytes) -> Result<Bytes> {
      if (bytes < options_.kv.max_value_bytes || bytes > kMaxValueBytes) {
        return fail(ErrorCode::kGeneric, "argument must be between {} and {} inclusive",
                    options_.kv.max_value_bytes, kMaxValueBytes);
      }
      return std::to_string(bytes);
    });
  };
  settings.define({"proto-max-bulk-len", Settings::Scope::kCluster, std::to_string(bytes_),
                   normalize, [this](ByteView text) {
                     bytes_ = std::max<std::size_t>(parse_memory_value(text).value_or(0),
                                                    options_.kv.max_value_bytes);
                     if (options_.on_value_limit) {
                       options_.on_value_limit(bytes_);
                     }
                   }});
}

}  // namespace kvorum::node
