#include "app/server/course_start.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "app/common/host/data_directory.h"
#include "app/common/local_cluster/cluster_links.h"
#include "base/parse.h"
#include "model/levels/level_table.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/stored_settings.h"

namespace kvorum::app {
namespace {

constexpr std::uint32_t kDefaultReplicas = 3;
constexpr ByteView kMatrixExample =
    // tidy: allow handwritten-json, because it is a constant for an error message
    R"({"addresses": ["127.0.0.1:7001", "127.0.0.1:7002"], "delays": [[0, 10], [10, 0]]})";

struct StoredServer {
  NodeId node;
  std::uint32_t members = 0;  // 0: its cluster has not been bootstrapped
  node::SettingValues settings;
};

// If the directory cannot be read, the start reports the cause when it opens it again.
std::optional<StoredServer> read_stored_server(const std::string& data) {
  if (!is_data_directory(data)) {
    return std::nullopt;
  }
  const auto store = peek_data_directory(data, ClusterConfig());
  if (!store) {
    return std::nullopt;
  }
  const auto members = node::read_members(**store).value_or(MemberList()).members.size();
  return node::read_identity(**store).value_or(std::nullopt).transform([&](const auto& identity) {
    return StoredServer{identity.node, static_cast<std::uint32_t>(members),
                        node::read_bootstrap_settings(**store).value_or(node::SettingValues())};
  });
}

// Invalid values count for nothing here; the configuration reports them.
std::uint32_t replica_count(const Environment& environment, const char* setting) {
  const auto count = parse_number<std::uint32_t>(environment.find(setting).value_or(""));
  return count && *count <= Keyspace::kMaxReplicas ? *count : 0;
}

// The fewest servers that can serve W and R. In an ordered keyspace, these must be a majority.
ClusterLinks default_servers(const std::optional<StoredServer>& stored, Environment& environment) {
  const auto level =
      parse_main_level(environment.find("level").value_or(ClusterConfig().level)).value_or(Level());
  const auto count = std::max({replica_count(environment, "n"), replica_count(environment, "w"),
                               replica_count(environment, "r"), std::uint32_t{level.w},
                               std::uint32_t{level.r}, 1U});
  if (!is_ordered(level) && count > kDefaultReplicas && !environment.find("n")) {
    environment.set_by_flag("n", "-N", fmt::to_string(count));
  }
  const auto needed = is_ordered(level) ? 2 * (count - 1) : count;
  return ClusterLinks::default_servers(stored && stored->members > 0 ? stored->members : needed);
}

std::unexpected<Error> no_such_server(const CourseArguments& arguments, const ClusterLinks& links,
                                      std::uint32_t first_id) {
  const auto last_id = links.servers() + first_id - 1;
  if (links.is_matrix() && first_id == 1) {
    return fail(ErrorCode::kConfig,
                "the servers of {} are 1 to {} with a level, and 0 to {} without one",
                arguments.links, last_id, last_id - 1);
  }
  if (!arguments.links.empty()) {
    return fail(ErrorCode::kConfig, "the servers of {} are the nodes {} to {}{}", arguments.links,
                first_id, last_id, first_id == 1 ? ", even if the file counts from 0" : "");
  }
  if (arguments.id == 0) {
    return fail(ErrorCode::kConfig,
                "ids count from 0 only with a matrix of mean delays in ./config.json, such as {}",
                kMatrixExample);
  }
  return fail(ErrorCode::kConfig,
              "without a file there are {} servers, as many as W and R need and at least two. For "
              "a new cluster of more, write ./config: a line with the minimum and maximum delay in "
              "seconds, such as '0 0.1', and a line 'id ip port' for each server, such as "
              "'1 127.0.0.1 7001'",
              links.servers());
}

}  // namespace

Result<LinksStart> prepare_course_start(const CourseArguments& arguments,
                                        Environment& environment) {
  const auto stored = read_stored_server(arguments.data);
  const bool names_level = environment.find("level").has_value();
  if (stored && !names_level) {
    for (const auto& [setting, value] : stored->settings) {
      if (!environment.find(setting)) {
        environment.set_by_flag(setting, fmt::format("{} of {}", setting, arguments.data), value);
      }
    }
  }
  const auto links = arguments.links.empty()
                         ? default_servers(stored, environment)
                         : ClusterLinks::read(arguments.links, arguments.links_unit);
  if (!links) {
    return std::unexpected(links.error());
  }
  const bool counts_from_zero =
      links->is_matrix() && (stored ? stored->node.value() != arguments.id : !names_level);
  if (counts_from_zero && !stored) {
    environment.set_by_flag("level", "--level", "eventual");
  }
  const std::uint32_t first_id = counts_from_zero ? 0 : 1;
  if (arguments.id < first_id || arguments.id - first_id >= links->servers()) {
    return no_such_server(arguments, *links, first_id);
  }
  return prepare_links_start(*links, NodeId(arguments.id - first_id + 1), environment);
}

}  // namespace kvorum::app
