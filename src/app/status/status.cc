// kvorum status
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <memory>

#include "app/common/address_flags.h"
#include "app/common/admin/admin.h"
#include "app/common/admin/health_query.h"
#include "app/common/admin/health_screen.h"
#include "app/common/verbs.h"
#include "front/health_json.h"

namespace kvorum::app {
namespace {

struct StatusFlags {
  ClusterAddress address;
  bool json = false;
  bool all = false;
};

int show_status(StatusFlags& flags) {
  const auto health = resolve_address(flags.address).and_then([&] {
    return query_health(candidate_endpoints(flags.address), flags.address.data);
  });
  if (!health) {
    return report(health.error());
  }
  fmt::print("{}", flags.json ? front::json_line(front::health_json(*health))
                              : health_screen(*health, flags.all));
  return health->available ? kOk : kFailed;
}

}  // namespace

void add_status_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<StatusFlags>();
  auto* command = app.add_subcommand(
      "status", "Show whether all data is available, what is wrong, and what to do");
  add_address_flags(command, flags->address);
  command->add_flag("--all", flags->all, "List all keyspaces in use, not only ten");
  command->add_flag("--json", flags->json, "Print one JSON object");
  command->callback([flags, &exit_code] { exit_code = show_status(*flags); });
}

}  // namespace kvorum::app
