#include "base/text_in.h"

#include <gtest/gtest.h>

namespace kvorum {
namespace {

using namespace std::string_literals;

// Characters of one, two, three and four bytes in UTF-8.
const auto kText = "a\xc3\xab\xe2\x82\xac\xf0\x9f\x98\x80\nb\n"s;
const auto kLowFirst = "a\0\xeb\0\xac\x20\x3d\xd8\x00\xde\n\0b\0\n\0"s;
const auto kHighFirst = "\0a\0\xeb\x20\xac\xd8\x3d\xde\x00\0\n\0b\0\n"s;

TEST(TextIn, IsOneTextHoweverItWasSaved) {
  for (const auto& saved : {kText, "\xef\xbb\xbf" + kText, "\xff\xfe" + kLowFirst, kLowFirst,
                            "\xfe\xff" + kHighFirst, kHighFirst}) {
    const auto text = text_in(saved);
    ASSERT_TRUE(text) << text.error().detail;
    EXPECT_EQ(*text, kText);
  }
}

TEST(TextIn, CrsEndLinesWhereNothingElseDoes) {
  EXPECT_EQ(text_in("a\r\rb\r"), "a\n\nb\n");
  EXPECT_EQ(text_in("a\rb\r\nc\r"), "a\rb\r\nc\r");
}

TEST(TextIn, LeavesOtherBytesAsTheyAre) {
  for (const auto& text : {""s, "a"s, "\0"s, "\0\0"s, "\xff"s, "Zo\xeb\n"s, "ab\0c"s}) {
    EXPECT_EQ(text_in(text), text);
  }
}

TEST(TextIn, SaysWhatIsNoText) {
  const std::pair<std::string, std::string> wrong[] = {
      {"\x1f\x8b\x08", "compressed with gzip: decompress it first"},
      {"\xfd"
       "7zXZ\0\0"s,
       "compressed with xz: decompress it first"},
      {"BZh91AY&SY", "compressed with bzip2: decompress it first"},
      {"\x28\xb5\x2f\xfd\x04", "compressed with zstd: decompress it first"},
      {"PK\x03\x04\x14", "compressed with zip: decompress it first"},
      {"\xff\xfe\0\0a\0\0\0"s, "UTF-32: save it as UTF-8"},
      {"\xff\xfe"s + "a\0b"s, "the UTF-16 text ends in the middle of a character"},
      {"\xff\xfe"s + "a\0\x3d\xd8"s, "invalid UTF-16: incomplete character at byte 2"},
  };
  for (const auto& [bytes, why] : wrong) {
    const auto text = text_in(bytes);
    ASSERT_FALSE(text) << why;
    EXPECT_EQ(text.error().detail, why);
  }
}

}  // namespace
}  // namespace kvorum
