#include "app/server/request_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <array>
#include <csignal>
#include <filesystem>

#include "access/rules.h"
#include "node/base/session/session.h"
#include "store/conformance.h"

namespace kvorum::app::request_log_test {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class RequestLogFile : public ::testing::Test {
 protected:
  void start(Formation stored) { log_ = RequestLog::open(path_, stored).value(); }
  void put(ByteView key, ByteView value = "v") {
    node::BlockPool pool;
    const access::User user;
    node::Session session(pool);
    session.login.user = &user;
    log_->on_request(session, std::array<ByteView, 3>{"SET", key, value});
  }
  std::string text(const std::string& suffix = "") const {
    return store::testing::read_file(path_ + suffix);
  }

  store::testing::TemporaryFolder folder_;
  std::string path_ = folder_.path() + "/output_log1.txt";
  std::unique_ptr<RequestLog> log_;
};

TEST_F(RequestLogFile, EachNewClusterRenamesTheEarlierLogAndKeepsItsOwnEarlyRows) {
  for (const auto id : {1U, 2U, 3U}) {
    start(Formation());
    put("early");
    log_->on_bootstrap(Formation(id));
  }
  EXPECT_THAT(text(".1"), StartsWith("1,1,put,early,"));
  EXPECT_THAT(text(".2"), StartsWith("2,2,put,early,"));
  EXPECT_THAT(text(), StartsWith("3,3,put,early,"));
}

TEST_F(RequestLogFile, ANewDiskOrARecoveryContinuesTheLog) {
  start(Formation(7));
  put("a");
  start(Formation());
  log_->on_bootstrap(Formation(7));
  put("b");
  start(Formation(8));
  put("c");
  EXPECT_THAT(text(), AllOf(StartsWith("7,1,put,a,"), HasSubstr("\n7,2,put,b,"),
                            HasSubstr("\n7,3,put,c,")));
}

TEST_F(RequestLogFile, TooManyEarlyRowsMarkTheLogAsIncomplete) {
  start(Formation());
  put("large", std::string(RequestLog::kMaxEarlyBytes, 'v'));
  log_->on_bootstrap(Formation(7));
  EXPECT_THAT(text(), HasSubstr(",unrecorded,"));
}

TEST_F(RequestLogFile, AFailedWriteMarksTheLogAsIncomplete) {
  start(Formation(7));
  put("a", std::string(200, 'v'));
  rlimit before{};
  ::getrlimit(RLIMIT_FSIZE, &before);
  const rlimit full{std::filesystem::file_size(path_), before.rlim_max};
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  ::setrlimit(RLIMIT_FSIZE, &full);
  put("b");
  ::setrlimit(RLIMIT_FSIZE, &before);
  std::signal(SIGXFSZ, handler);
  put("c");
  EXPECT_THAT(text(), AllOf(HasSubstr(",unrecorded,"), Not(HasSubstr(",put,c,"))));
}

}  // namespace kvorum::app::request_log_test
