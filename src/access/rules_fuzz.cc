// Any bytes as rules, a line each: what is taken makes the same user when it is read back from its
// own text, and no rule undoes that a key outside the patterns is closed.
#include <cstddef>
#include <cstdint>
#include <vector>

#include "access/users.h"
#include "base/check.h"

namespace kvorum::access {
namespace {

const Catalog& small_catalog() {
  static const Catalog kCatalog({{"get", bit(Category::kRead) | bit(Category::kFast)},
                                 {"set", bit(Category::kWrite) | bit(Category::kSlow)},
                                 {"client", bit(Category::kSlow)},
                                 {"client|id", bit(Category::kConnection)},
                                 {"client|kill", bit(Category::kAdmin)}});
  return kCatalog;
}

void check_user(ByteView lines) {
  User user;
  user.name = "fuzz";
  while (!lines.empty()) {
    const auto rule = lines.substr(0, lines.find('\n'));
    lines.remove_prefix(std::min(rule.size() + 1, lines.size()));
    const auto before = to_text(user);
    if (!apply(small_catalog(), std::span(&rule, 1), user)) {
      CHECK_EQ(to_text(user), before);
    }
  }
  Users users;
  users.version = 7;
  users.all.emplace(user.name, user);
  const auto again = decode_users(small_catalog(), encode(users));
  CHECK(again.has_value());
  CHECK_EQ(encode(*again), encode(users));
  const auto& same = again->all.at("fuzz");
  CHECK_EQ(same.selectors.size(), user.selectors.size());
  for (std::size_t i = 0; i < user.selectors.size(); ++i) {
    const auto& one = user.selectors[i];
    const auto& other = same.selectors[i];
    CHECK_EQ(one.commands.to_string(), other.commands.to_string());
    CHECK(one.databases == other.databases);
    for (const ByteView key : {"a", "cache:1", "", "fuzz*"}) {
      CHECK_EQ(one.may_use(key, kReads), other.may_use(key, kReads));
      CHECK(!one.may_use(key, kReads | kWrites) || one.may_use(key, kWrites));
    }
  }
}

}  // namespace
}  // namespace kvorum::access

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  kvorum::access::check_user({reinterpret_cast<const char*>(data), size});
  return 0;
}
