#include <gtest/gtest.h>

#include "text/counts.h"
#include "text/json_writer.h"
#include "text/table.h"

namespace kvorum {
namespace {

TEST(JsonWriter, SeparatesNestedValuesAndEscapesText) {
  std::string out;
  JsonWriter json(out);
  json.begin_object().member("a\"", "x\n").key("empty").begin_array().end_array();
  json.key("values").array(-1, true, 0.5, std::optional<int>(), std::optional(2));
  json.key("inner").begin_object().end_object().end_object();
  EXPECT_EQ(out, R"({"a\"":"x\u000a","empty":[],"values":[-1,true,0.500000,null,2],"inner":{}})");
}

TEST(JsonWriter, WritesNumbersOfEveryWidthExactly) {
  std::string out;
  JsonWriter json(out);
  json.begin_array().value(INT64_MIN).value(UINT64_MAX).value(std::uint8_t{65}).value(2.0 / 3, 3);
  json.end_array();
  EXPECT_EQ(out, "[-9223372036854775808,18446744073709551615,65,0.667]");
}

TEST(JsonWriter, SeparatesRangesAndRawJson) {
  std::string out;
  JsonWriter json(out);
  json.begin_object().raw(R"("a":1)").key("b").array_of(std::vector<std::string>{"x", ""});
  json.key("c").array_of(std::vector<int>()).key("d").raw("1e3").end_object();
  EXPECT_EQ(out, R"({"a":1,"b":["x",""],"c":[],"d":1e3})");
}

TEST(JsonWriter, KeepsBytesThatAreNotUtf8) {
  std::string out;
  JsonWriter(out).value("é\xff\\");
  EXPECT_EQ(out, "\"é\uFFFDff\\\\\"");
}

TEST(JsonWriter, LeavesAllButPlainAsciiToTheCallersEncoding) {
  std::string out;
  JsonWriter json(out, [](std::string_view, std::string& to) { to += '?'; });
  json.array("plain ~", "\n", "\"", "\\", "é");
  EXPECT_EQ(out, R"(["plain ~",?,?,?,?])");
}

TEST(Counts, OnlyOneIsSingular) {
  EXPECT_EQ(counted(0, "key"), "0 keys");
  EXPECT_EQ(counted(1, "key"), "1 key");
  EXPECT_EQ(counted(1000, "key"), "1000 keys");
}

TEST(Counts, CommasSeparateThousands) {
  EXPECT_EQ(with_commas(999), "999");
  EXPECT_EQ(with_commas(123'456'789), "123,456,789");
  EXPECT_EQ(counted(1000, "key", Digits::kWithCommas), "1,000 keys");
}

TEST(TextTable, MeasuresCellsInTerminalColumns) {
  EXPECT_EQ(text_table({{"éé", "1"}, {"鍵", "2"}, {"a", "3"}}), "éé  1\n鍵  2\na   3\n");
}

TEST(TextTable, AlignsColumnsWithoutTrailingSpaces) {
  EXPECT_EQ(text_table({{"", "name", "n"}, {"", "a", "100"}, {"", "longer", ""}}),
            "  name    n\n  a       100\n  longer\n");
}

TEST(TextTable, ACellAboveTheLimitShiftsOnlyItsLine) {
  EXPECT_EQ(text_table({{"a", "1"}, {"longer", "20"}}, {{.max_width = 3}, number_column(4)}),
            "a       1\nlonger    20\n");
}

}  // namespace
}  // namespace kvorum
