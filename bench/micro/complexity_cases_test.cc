#include "complexity_cases.h"

#include <gtest/gtest.h>

#include <iterator>
#include <set>
#include <sstream>
#include <string>

#include "model/commands/table.h"

namespace kvorum::complexity {
namespace {

TEST(ComplexityCases, NameExactlyTheDataCommands) {
  std::stringstream names;
  names << kNotMeasured;
  for (const auto& test : kCases) {
    names << ' ' << test.names;
  }
  std::set<std::string> listed(std::istream_iterator<std::string>(names), {});
  for (const auto& spec : cmd::command_table()) {
    if (spec.handler == cmd::Handler::kData) {
      EXPECT_EQ(listed.erase(std::string(spec.name)), 1U)
          << spec.name << " has no case in bench/micro/complexity_cases.h";
    }
  }
  EXPECT_EQ(listed, std::set<std::string>()) << "these are not data commands";
}

}  // namespace
}  // namespace kvorum::complexity
