#include "base/text_in.h"

#include <gmock/gmock.h>

#include <sstream>

namespace kvorum {

using std::string_literals::operator""s;

namespace {

TEST(TextIn, DropsOnlyTheByteOrderMark) {
  for (const auto& text : {""s, "a\xc3\xab\xe2\x82\xac\xf0\x9f\x98\x80\nb\n"s, "a\r\nb\rc\r\n"s,
                           "a\r"s, "BZh1,put\n"s}) {
    EXPECT_EQ(text_in(text), text);
    EXPECT_EQ(text_in("\xef\xbb\xbf" + text), text);
  }
}

TEST(TextIn, RefusesOtherEncodingsAndArchives) {
  for (const auto& bytes :
       {"\xff\xfe"s + "a\0"s, "a\0b\0"s, "\0a\0b"s, "\x1f\x8b\x08"s, "ab\xe2\x82"s, "PK\3\4\0"s}) {
    const auto text = text_in(bytes);
    ASSERT_FALSE(text) << bytes;
    EXPECT_THAT(text.error().detail, testing::StartsWith("not UTF-8 text: convert it"));
  }
  EXPECT_THAT(text_in("a\nZo\xeb\n").error().detail, testing::HasSubstr("text in line 2:"));
}

TEST(TextIn, RefusesLinesThatEndInCr) {
  for (const auto* bytes : {"del a\rdel b", "# users\ruser a\r\n"}) {
    const auto text = text_in(bytes);
    ASSERT_FALSE(text);
    EXPECT_EQ(text.error().detail, "its lines end in CR: convert them to LF or CR LF");
  }
}

TEST(TextIn, AStreamIsReadUpToItsLimit) {
  const Bytes full(1 << 20, 'a');
  std::istringstream fits(full);
  EXPECT_EQ(read_text(fits, full.size()), full);
  std::istringstream longer(full + 'a');
  const auto text = read_text(longer, full.size());
  ASSERT_FALSE(text);
  EXPECT_EQ(text.error().code, ErrorCode::kTooLong);
}

}  // namespace
}  // namespace kvorum
