#include "history/times.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <ctime>
#include <optional>

namespace kvorum::history::times_test {
namespace {

constexpr WallMs kNow{1'799'596'800'000};  // 2027-01-10T16:00:00Z

class Times : public testing::Test {
 protected:
  void SetUp() override {
    if (const char* zone = std::getenv("TZ")) {
      zone_ = zone;
    }
    ::setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
  }
  void TearDown() override {
    zone_ ? ::setenv("TZ", zone_->c_str(), 1) : ::unsetenv("TZ");
    ::tzset();
  }

  static std::string parsed(ByteView text, WallMs now = kNow) {
    const auto time = parse_time(text, now);
    return time ? time_text(*time) : time.error().detail;
  }

 private:
  std::optional<std::string> zone_;
};

TEST_F(Times, AreLocalAndTodayUnlessTheySayOtherwise) {
  for (const auto* text : {"14:02", "14:02:00", " 2:02pm ", "2:02 PM", "2027-01-10 14:02",
                           "2027-1-10T14:02:00", "13:02Z", "13:02 UTC", "2027-01-10t13:02:00z",
                           "2027-01-10T08:02:00-05:00", "2027-01-10 18:32:00 +0530", "15:02+02"}) {
    EXPECT_EQ(parsed(text), "2027-01-10T13:02:00.000Z") << text;
  }
  EXPECT_EQ(parsed("2026-07-01 14:02"), "2026-07-01T12:02:00.000Z");
  EXPECT_EQ(parsed("2027-01-10"), "2027-01-09T23:00:00.000Z");
  EXPECT_EQ(parsed("12am"), "2027-01-09T23:00:00.000Z");
  EXPECT_EQ(parsed("0:10", kNow + 7'500 * 3'600), "2027-01-10T23:10:00.000Z");
}

TEST_F(Times, FractionsAreNeverRoundedUp) {
  EXPECT_EQ(parsed("14:02:30.5"), "2027-01-10T13:02:30.500Z");
  EXPECT_EQ(parsed("14:02:30,123999999999999"), "2027-01-10T13:02:30.123Z");
}

TEST_F(Times, APrintedTimeIsReadBack) {
  for (const auto time : {kNow, kNow + 7, kNow + -999, WallMs(0)}) {
    EXPECT_EQ(parse_time(time_text(time), kNow).value(), time);
  }
}

TEST_F(Times, AChangeOfDaylightSavingTimeOffersBothReadings) {
  EXPECT_EQ(parsed("2026-10-25 02:30"),
            "2026-10-25 02:30 occurs twice in the local time zone, because the clocks were set "
            "back; use 2026-10-25T00:30:00.000Z or 2026-10-25T01:30:00.000Z");
  EXPECT_EQ(parsed("2026-03-29 02:30"),
            "2026-03-29 02:30 does not exist in the local time zone, because the clocks were set "
            "forward; use 2026-03-29T00:30:00.000Z or 2026-03-29T01:30:00.000Z");
  EXPECT_EQ(parsed("2026-10-25 03:00"), "2026-10-25T02:00:00.000Z");
}

TEST_F(Times, AFutureTimeOfDayOffersYesterday) {
  EXPECT_EQ(parsed("23:58"),
            "23:58 today is 2027-01-10T22:58:00.000Z, which is in the future; for yesterday, use "
            "2027-01-09T22:58:00.000Z");
}

TEST_F(Times, OtherTextsAreRefused) {
  for (const auto* text : {"", " ", "14", "1402", "24:00", "14:2", "14:60", "14:02:", "14:02:03.",
                           "13pm", "2027-02-30", "2027-13-01", "2027-01-10T", "2027-01-1014:02",
                           "14:02 CET", "14:02+1", "1799596800", "14:02 x"}) {
    EXPECT_TRUE(parsed(text).contains("is not a valid time")) << text;
  }
}

}  // namespace
}  // namespace kvorum::history::times_test
