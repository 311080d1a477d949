#include "node/base/auth/login_log.h"

#include <gtest/gtest.h>

namespace kvorum::node {
namespace {

TEST(LoginLog, SummarizesFailuresAboveTheLimit) {
  LoginLog logins;
  std::vector<LogLine> log;
  const Instant start(100s);
  for (int i = 0; i < 1000; ++i) {
    logins.failed("bob", "10.0.0.1:5000", start + i * 1ms, log);
  }
  ASSERT_EQ(log.size(), LoginLog::kLinesPerWindow);
  EXPECT_EQ(log.front().text, "failed login from 10.0.0.1:5000 as user 'bob'");
  log.clear();
  logins.tick(start + LoginLog::kWindow, log);
  logins.failed("forged\nline", "10.0.0.1:5000", start + LoginLog::kWindow, log);
  ASSERT_EQ(log.size(), 2U);
  EXPECT_EQ(log[0].text, "995 more failed logins within 60 s; see ACL LOG");
  EXPECT_EQ(log[1].text.find('\n'), std::string::npos);
  EXPECT_EQ(logins.total(), 1001U);
}

}  // namespace
}  // namespace kvorum::node
