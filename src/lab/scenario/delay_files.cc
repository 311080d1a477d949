// Delays of links out of the files of older systems.
#include "lab/scenario/delay_files.h"

#include <algorithm>
#include <sstream>

#include "base/address.h"
#include "base/parse.h"
#include "base/units.h"
#include "lab/scenario/json_reader.h"
#include "lab/scenario/scenario.h"
#include "lab/scenario/scenario_words.h"

namespace kvorum::lab {
namespace {

constexpr std::size_t kMostServers = 99;
constexpr Word kMatrixFields[] = {{"addresses", "addresses"}, {"delays", "delays"}};

std::optional<std::uint16_t> parse_port(ByteView word) {
  const auto port = parse_number<std::uint16_t>(word);
  return port && *port != 0 ? port : std::nullopt;
}

class ServerList {
 public:
  explicit ServerList(Duration unit) : unit_(unit) {}

  Result<void> read(const std::string& text) {
    std::istringstream stream(text);
    std::size_t number = 0;
    for (std::string line; std::getline(stream, line) && !problem_.found();) {
      ++number;
      if (const auto words = split_words(line); !words.empty()) {
        const auto at = fmt::format("line {}", number);
        range_ ? server(at, words) : delay(at, words);
      }
    }
    if (!range_ || ports_.empty()) {
      problem_.add("", "must be a line 'min max' and then a line 'id ip port' per server");
    } else if (ports_.rbegin()->first != ports_.size() - ports_.count(0)) {
      problem_.add("", "has {} servers, but one has the id {}; ids count from 0 or 1",
                   ports_.size(), ports_.rbegin()->first);
    } else if (ports_.size() > kMostServers) {
      problem_.add("", "has more than {} servers", kMostServers);
    }
    return problem_.found() ? Result<void>(problem_.error()) : Result<void>();
  }

  std::vector<std::uint16_t> ports() const {
    std::vector<std::uint16_t> out;
    for (const auto& [id, port] : ports_) {
      out.push_back(port);
    }
    return out;
  }
  DelayRange delay() const { return *range_; }

 private:
  void delay(const std::string& at, const std::vector<std::string>& words) {
    const DurationRules rules{.bare_unit = unit_, .max = kMostMs * 1ms};
    const auto least = parse_duration(words.front(), rules);
    const auto most = parse_duration(words.back(), rules);
    if (words.size() != 2 || !least || !most) {
      return problem_.add(at, "must be the minimum and the maximum delay, up to a day");
    }
    if (*least > *most) {
      return problem_.add(at, "the minimum exceeds the maximum");
    }
    range_ = DelayRange{*least, *most};
  }

  void server(const std::string& at, const std::vector<std::string>& words) {
    const auto id = parse_number<std::uint32_t>(words[0]);
    const auto port = words.size() == 3 ? parse_port(words[2]) : std::nullopt;
    if (!id || *id > kMostServers || !port) {
      return problem_.add(at, "must be a server's 'id ip port', the id from 0 to {}", kMostServers);
    }
    if (!ports_.emplace(*id, *port).second) {
      problem_.add(at, "two servers have the id {}", *id);
    }
    for (const auto& [other, used] : ports_) {
      if (other != *id && used == *port) {
        problem_.add(at, "port {} is also used by server {}", *port, other);
      }
    }
  }

  Duration unit_;
  Problem problem_;
  std::optional<DelayRange> range_;
  std::map<std::uint32_t, std::uint16_t> ports_;
};

// The port of "host:port" or [host, port]; 0 if it names none.
std::uint16_t read_address(const Json& json, const std::string& path, Problem& problem) {
  std::optional<std::uint16_t> port;
  if (json.is_string()) {
    const auto text = json.get<std::string>();
    const auto named = split_host_port(text).port;
    port = named ? parse_port(*named) : std::optional<std::uint16_t>(0);
  } else if (json.is_array() && json.size() == 2 && json[0].is_string() &&
             json[1].is_number_integer()) {
    port = parse_port(json[1].dump());
  }
  if (!port) {
    problem.add(path, "must be like \"host:port\" or [\"host\", port]");
  }
  return port.value_or(0);
}

void read_row(const Json& row, const std::string& path, NodeId from, std::size_t servers,
              Duration unit, Problem& problem, std::vector<LinkDelay>& out) {
  if (!row.is_array() || row.size() != servers) {
    return problem.add(path, "must be a list of {} mean delays", servers);
  }
  for (std::uint32_t to = 1; to <= servers; ++to) {
    const auto& mean = row[to - 1];
    const auto at = fmt::format("{}[{}]", path, to - 1);
    if (!mean.is_number()) {
      return problem.add(at, "must be a number of {}", unit == 1s ? "seconds" : "milliseconds");
    }
    const Json mean_ms = mean.get<double>() * static_cast<double>(unit / 1ms);
    const auto most = 2 * read_range(mean_ms, at, problem).most;
    out.push_back({from, NodeId(to), {Duration(), most}});
  }
}

// Both kinds of files say how many nodes there are. A scenario that was read before may name each
// of its own.
Result<void> fit(const std::vector<std::uint16_t>& ports, std::vector<LinkDelay> delays,
                 Scenario& scenario) {
  const auto nodes = static_cast<std::uint32_t>(ports.size());
  // Further nodes would join zones whose names have been resolved already.
  const bool fits = scenario.zones.empty() ? nodes >= scenario.nodes : nodes == scenario.nodes;
  if (!fits && (!scenario.clients.empty() || scenario.load)) {
    return fail(ErrorCode::kConfig, "the file: has {} servers, and the scenario {} nodes", nodes,
                scenario.nodes);
  }
  scenario.nodes = nodes;
  scenario.ports = ports;
  scenario.delays = std::move(delays);
  return {};
}

Result<void> read_server_list(const std::string& text, Duration unit, Scenario& scenario) {
  ServerList list(unit);
  if (auto done = list.read(text); !done) {
    return done;
  }
  const auto ports = list.ports();
  std::vector<LinkDelay> delays;
  for (std::uint32_t from = 1; from <= ports.size(); ++from) {
    for (std::uint32_t to = 1; to <= ports.size(); ++to) {
      delays.push_back({NodeId(from), NodeId(to), list.delay()});
    }
  }
  return fit(ports, std::move(delays), scenario);
}

Result<void> read_machine_list(const std::string& text, Scenario& scenario) {
  Problem problem;
  std::vector<std::uint16_t> ports;
  std::istringstream stream(text);
  std::size_t number = 0;
  for (std::string line; std::getline(stream, line) && !problem.found();) {
    const auto at = fmt::format("line {}", ++number);
    const auto words = split_words(line);
    if (words.empty()) {
      continue;
    }
    const auto port = parse_port(split_host_port(words[0]).port.value_or("")).value_or(0);
    const auto data_port = static_cast<std::uint16_t>(port - kMachinePortOffset);
    if (words.size() != 1 || port <= kMachinePortOffset) {
      problem.add(at, "must be a server's 'host:port', with an HTTP port above {}",
                  kMachinePortOffset);
    } else if (std::ranges::contains(ports, data_port)) {
      problem.add(at, "two servers have port {}", port);
    } else if (ports.size() == kMostServers) {
      problem.add("", "has more than {} servers", kMostServers);
    }
    ports.push_back(data_port);
  }
  return problem.found() ? Result<void>(problem.error()) : fit(ports, {}, scenario);
}

Result<void> read_delay_matrix(const std::string& text, Duration unit, Scenario& scenario) {
  const auto json = parse_json(text);
  if (!json) {
    return std::unexpected(json.error());
  }
  Problem problem;
  const Object file(*json, "", kMatrixFields, problem);
  std::vector<std::uint16_t> ports;
  std::vector<LinkDelay> delays;
  file.require("addresses");
  for (const auto& [path, address] : file.list("addresses")) {
    ports.push_back(read_address(*address, path, problem));
  }
  if (ports.empty() || ports.size() > kMostServers) {
    problem.add("addresses", "must be 1 to {}", kMostServers);
  }
  file.require("delays");
  const auto rows = file.list("delays");
  if (rows.size() != ports.size()) {
    problem.add("delays", "has {} rows for {} addresses", rows.size(), ports.size());
  }
  for (std::uint32_t i = 0; i < rows.size() && !problem.found(); ++i) {
    const auto& [path, row] = rows[i];
    read_row(*row, path, NodeId(i + 1), ports.size(), unit, problem, delays);
  }
  return problem.found() ? Result<void>(problem.error()) : fit(ports, std::move(delays), scenario);
}

// Removes comments, which start with # or // after white space, and keeps the line numbers.
std::string without_comments(const std::string& text) {
  std::istringstream stream(text);
  std::string out;
  for (std::string line; std::getline(stream, line);) {
    bool quoted = false;
    for (std::size_t at = 0; at < line.size(); ++at) {
      quoted = quoted != (line[at] == '"');
      const bool after_space = at == 0 || line[at - 1] == ' ' || line[at - 1] == '\t';
      if (!quoted && after_space && (line[at] == '#' || line.compare(at, 2, "//") == 0)) {
        line.resize(at);
      }
    }
    out.append(line).append(stream.eof() ? "" : "\n");
  }
  return out;
}

// Also true of a malformed matrix, so that its error is about JSON.
bool is_delay_matrix(const std::string& text) {
  const auto first = text.find_first_not_of(" \t\r\n");
  return (first != std::string::npos && (text[first] == '{' || text[first] == '[')) ||
         text.find("\"delays\"") != std::string::npos;
}

}  // namespace

DelayFileFormat delay_file_format(const std::string& text) {
  const auto content = without_comments(text);
  const auto words = split_words(content);
  // An IPv6 address begins with a bracket, as a JSON array does.
  if (!words.empty() && words[0].contains(':') &&
      words[0].find_first_of("{\"") == std::string::npos) {
    return DelayFileFormat::kMachines;
  }
  return is_delay_matrix(content) ? DelayFileFormat::kMatrix : DelayFileFormat::kServerList;
}

Result<void> read_delay_file(const std::string& text, std::optional<Duration> unit,
                             Scenario& scenario) {
  const auto content = without_comments(text);
  switch (delay_file_format(text)) {
    case DelayFileFormat::kMatrix:
      return read_delay_matrix(content, unit.value_or(1ms), scenario);
    case DelayFileFormat::kMachines:
      return read_machine_list(content, scenario);
    case DelayFileFormat::kServerList:
      break;
  }
  return read_server_list(content, unit.value_or(1s), scenario);
}

}  // namespace kvorum::lab
