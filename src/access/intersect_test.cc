#include "access/intersect.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "access/cluster_rules.h"

namespace kvorum::access::intersect_test {
namespace {

Users list(const std::string& lines) {
  const Catalog catalog({{"get", bit(Category::kRead)}, {"set", bit(Category::kWrite)}});
  return decode_users(catalog, "1\n" + lines).value();
}

bool allows(const Users& users, std::size_t command, ByteView key, std::uint8_t rights) {
  const auto& all = users.find("u")->selectors;
  return std::any_of(all.begin(), all.end(), [&](const Selector& selector) {
    return selector.commands[command] && selector.may_use(key, rights);
  });
}

TEST(Intersect, ALoginMustSucceedInBothLists) {
  const std::string lists[] = {"u on >a",     "u on >b",  "u on >a >b",
                               "u on nopass", "u off >a", "v on >a"};
  for (const auto& a : lists) {
    for (const auto& b : lists) {
      for (const auto* password : {"a", "b", "c"}) {
        const auto accepts = [&](const Users& users) {
          return users.log_in("u", password) != nullptr;
        };
        EXPECT_EQ(accepts(intersect(list(a), list(b))), accepts(list(a)) && accepts(list(b)))
            << a << " | " << b << " | " << password;
      }
    }
  }
}

TEST(Intersect, AClusterCommandMustBeAllowedByBothLists) {
  const std::string lists[] = {"u +@all", "u +@all -cluster", "u +get", "u +get -cluster|slots",
                               "u -cluster (+cluster|slots)"};
  for (const auto& a : lists) {
    for (const auto& b : lists) {
      const auto common = intersect(list(a), list(b));
      for (const auto& command : cluster_commands()) {
        const auto in = [&](const Users& users) { return may_run(*users.find("u"), command); };
        EXPECT_EQ(in(common), in(list(a)) && in(list(b))) << a << " | " << b << ' ' << command.name;
      }
    }
  }
}

TEST(Intersect, EitherListCanHideTheAddressesOfTheNodes) {
  const ByteView args[] = {"KV.MEMBERS", "ADDRESSES"};
  const auto* const command = find_cluster_command(args);
  ASSERT_NE(command, nullptr);
  const auto open = list("u +get");
  const auto hidden = list("u +get -kv.members");
  EXPECT_TRUE(may_run(*intersect(open, open).find("u"), *command));
  EXPECT_FALSE(may_run(*intersect(open, hidden).find("u"), *command));
  EXPECT_FALSE(may_run(*intersect(hidden, open).find("u"), *command));
}

TEST(Intersect, ACommandMustBeAllowedByBothLists) {
  const std::string lists[] = {"u ~* +@all",       "u ~a* +@all",           "u %R~* +@all",
                               "u %W~a* ~b* +set", "u ~a* +get (~b* +set)", "u +get"};
  for (const auto& a : lists) {
    for (const auto& b : lists) {
      const auto common = intersect(list(a), list(b));
      for (const auto* key : {"a1", "b1", "c1"}) {
        for (std::uint8_t rights = 0; rights <= (kReads | kWrites); ++rights) {
          for (const std::size_t command : {0, 1}) {
            const auto in = [&](const Users& users) { return allows(users, command, key, rights); };
            EXPECT_EQ(in(common), in(list(a)) && in(list(b))) << a << " | " << b << " | " << key;
          }
        }
      }
    }
  }
}

TEST(Intersect, ADatabaseMustBeInBothLists) {
  const auto common = [](const std::string& a, const std::string& b) {
    return databases_text(intersect(list(a), list(b)).find("u")->selectors[0].databases);
  };
  EXPECT_EQ(common("u db=1,2,a,b", "u db=2,3,b"), "db=2,b");
  EXPECT_EQ(common("u on", "u db=1"), "db=1");
  EXPECT_EQ(common("u db=1", "u on"), "db=1");
  EXPECT_EQ(common("u db=1", "u db=2"), "resetdbs");
}

TEST(Intersect, TheLowerQuotaApplies) {
  const auto common =
      intersect(list("u max-connections=5 max-commands=7"), list("u max-connections=3"));
  EXPECT_EQ(quota_text(common.find("u")->quota), " max-connections=3 max-commands=7");
}

TEST(Intersect, OnlyChangedUsersAreCutToTheSelectorLimit) {
  std::string rules = "u on";
  for (std::size_t i = 0; i < kMaxCommonSelectors; ++i) {
    rules += " (+get ~" + std::to_string(i) + ")";
  }
  EXPECT_EQ(intersect(list(rules), list(rules)).find("u")->selectors.size(),
            kMaxCommonSelectors + 1);
  EXPECT_EQ(intersect(list(rules), list(rules + " +set")).find("u")->selectors.size(),
            kMaxCommonSelectors);
}

}  // namespace
}  // namespace kvorum::access::intersect_test
