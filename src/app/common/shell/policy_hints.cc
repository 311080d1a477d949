#include "app/common/shell/policy_hints.h"

#include <fmt/format.h>

#include "base/ascii.h"
#include "base/shown_text.h"

namespace kvorum::app {
namespace {

std::string literal_star_warning(ByteView keyspace, ByteView prefix) {
  const auto stem = prefix.substr(0, prefix.size() - 1);
  return fmt::format(
      "warning: the * in the prefix {} is literal, so the policy covers only keys that contain it. "
      "To cover {}",
      shown(prefix),
      stem.empty() ? fmt::format("all keys, use KV.KEYSPACE ALTER {} level=", word(keyspace))
                   : fmt::format("all keys that start with {0}, set it for {0}", quote(stem)));
}

}  // namespace

std::vector<std::string> policy_hints(std::span<const ByteView> args, const wire::Reply& reply) {
  std::vector<std::string> hints;
  if (args.size() < 2 || !same_word(args[0], "KV.POLICY") || !same_word(args[1], "LIST")) {
    return hints;
  }
  for (const auto& policy : reply.elements) {  // [keyspace, prefix, level]
    if (const auto& parts = policy.elements; parts.size() > 1 && parts[1].text.ends_with('*')) {
      hints.push_back(literal_star_warning(parts[0].text, parts[1].text));
    }
  }
  return hints;
}

}  // namespace kvorum::app
