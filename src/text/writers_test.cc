#include <gtest/gtest.h>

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
