// The command line of `kvorum demo`.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "app/common/verbs.h"
#include "app/demo/demos.h"
#include "text/table.h"

namespace kvorum::app {

void add_demo_verb(CLI::App& app, int& exit_code) {
  auto* command = app.add_subcommand(
      "demo", "Show a consistency level or a replication mechanism at work, step by step");
  std::vector<std::string> names;
  for (const auto& demo : demos()) {
    names.emplace_back(demo.name);
  }
  const auto name = std::make_shared<std::string>();
  command
      ->add_option(
          "name", *name,
          fmt::format("One of {}. Without a name, they are listed", fmt::join(names, ", ")))
      ->check(CLI::IsMember(names));
  command->footer(
      "A demonstration starts a temporary cluster on free ports, checks each outcome, and leaves "
      "no files.");
  command->callback([name, &exit_code] {
    if (!name->empty()) {
      exit_code = run_demo(*std::ranges::find(demos(), *name, &Demo::name));
      return;
    }
    TextRows rows;
    for (const auto& demo : demos()) {
      rows.push_back({fmt::format("kvorum demo {}", demo.name), std::string(demo.summary)});
    }
    fmt::print("{}", text_table(rows));
  });
}

}  // namespace kvorum::app
