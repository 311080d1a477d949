// Reads the delay file of --links, with the parser of scenarios.
#include <fmt/format.h>

#include <chrono>

#include "app/common/files.h"
#include "app/common/local_cluster/cluster_links.h"
#include "lab/scenario/delay_files.h"
#include "lab/scenario/form.h"

namespace kvorum::app {
namespace {

std::string delay_rules(const std::vector<lab::LinkDelay>& delays) {
  std::string rules;
  for (const auto& [from, to, delay] : delays) {
    const auto middle = (delay.least + delay.most) / 2;
    if (from != to && delay.most > Duration()) {
      rules += fmt::format("delay {} {} {}us jitter {}us oneway\n", from.value(), to.value(),
                           middle / std::chrono::microseconds(1),
                           (middle - delay.least) / std::chrono::microseconds(1));
    }
  }
  return rules;
}

}  // namespace

Result<ClusterLinks> ClusterLinks::read(const std::string& path, std::optional<Duration> unit) {
  const auto text = read_file(path);
  if (!text) {
    return std::unexpected(text.error());
  }
  lab::Scenario scenario;
  const auto parsed = lab::read_delay_file(*text, unit, scenario);
  const auto formation = parsed.and_then([&] { return lab::form(scenario); });
  if (!formation) {
    return fail(ErrorCode::kConfig, "{}: {}", path, formation.error().detail);
  }
  ClusterLinks links;
  links.path_ = path;
  links.ports_ = scenario.ports;
  const auto format = lab::delay_file_format(*text);
  links.is_matrix_ = format == lab::DelayFileFormat::kMatrix;
  if (format == lab::DelayFileFormat::kMachines) {
    for (const auto port : scenario.ports) {
      links.http_ports_.push_back(static_cast<std::uint16_t>(port + lab::kMachinePortOffset));
    }
  }
  links.rules_ = delay_rules(scenario.delays);
  links.election_timeout_ms_ = formation->election_timeout / 1ms;
  links.heartbeat_ms_ = formation->heartbeat / 1ms;
  links.request_timeout_ms_ = formation->request_timeout / 1ms;
  return links;
}

}  // namespace kvorum::app
