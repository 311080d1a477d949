#include "commands/radius_store.h"

#include <optional>

#include "base/ascii.h"

namespace kvorum::node {

std::vector<ByteView> as_geosearchstore(const cmd::CommandSpec& command,
                                        std::span<const ByteView> args) {
  const bool by_member = command.name == "georadiusbymember";
  if (!by_member && command.name != "georadius") {
    return {};
  }
  const std::size_t radius_at = by_member ? 3 : 4;
  std::vector<ByteView> request{
      "GEOSEARCHSTORE", {}, args[1], by_member ? "FROMMEMBER" : "FROMLONLAT"};
  const auto center = args.subspan(2, radius_at - 2);
  request.insert(request.end(), center.begin(), center.end());
  request.insert(request.end(), {"BYRADIUS", args[radius_at], args[radius_at + 1]});
  std::optional<bool> stores_distance;
  for (auto at = radius_at + 2; at < args.size(); ++at) {
    const auto word = upper(args[at]);
    const bool has_value = at + 1 < args.size();
    if ((word == "STORE" || word == "STOREDIST") && has_value) {
      stores_distance = word == "STOREDIST";
      request[1] = args[++at];
    } else if (word == "COUNT" && has_value) {
      request.insert(request.end(), {args[at], args[at + 1]});
      ++at;
    } else if (word == "ASC" || word == "DESC" || word == "ANY") {
      request.push_back(args[at]);
    } else {
      return {};
    }
  }
  if (stores_distance.value_or(false)) {
    request.emplace_back("STOREDIST");
  }
  return stores_distance ? request : std::vector<ByteView>();
}

}  // namespace kvorum::node
