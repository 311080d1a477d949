#include "dynamo/requests/token.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/parse.h"

namespace kvorum::dynamo {

void Token::note(const Row& row, WallMs now) {
  for (const Sibling& sibling : row.siblings) {
    seen.add(sibling.dot);
    stamp = std::max(stamp, sibling.stamp);
    if (sibling.deadline && *sibling.deadline <= now) {
      stamp = std::max(stamp, HybridTime::at(*sibling.deadline));
    }
  }
}

void Token::merge(const Token& other) {
  seen.merge(other.seen);
  stamp = std::max(stamp, other.stamp);
}

WallMs Token::clock(WallMs now) const { return std::max(now, stamp.wall()); }

std::string to_text(const Token& token) {
  return fmt::format("{:x}-{}", token.stamp.packed, to_text(token.seen));
}

kvorum::Result<Token> parse_token(ByteView text) {
  const auto dash = std::min(text.find('-'), text.size());
  const auto stamp = parse_number<std::uint64_t>(text.substr(0, dash), 16);
  const auto seen = parse_context(text.substr(std::min(dash + 1, text.size())));
  Token token;
  if (stamp && seen) {
    token = {*seen, {*stamp}};
  }
  if (!stamp || !seen || to_text(token) != text) {
    return fail(ErrorCode::kToken, "invalid session token");
  }
  return token;
}

}  // namespace kvorum::dynamo
