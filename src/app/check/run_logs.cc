#include "app/check/run_logs.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string_view>

#include "base/parse.h"
#include "check/input/load.h"

namespace kvorum::app {
namespace {

// The first cell of a node's log. Empty if the node served no request.
std::optional<std::string> session_of_log(const std::filesystem::path& path) {
  constexpr std::string_view kPrefix = "output_log";
  const auto stem = path.stem().string();
  std::error_code error;
  if (path.extension() != ".txt" || !stem.starts_with(kPrefix) ||
      !parse_number<std::uint32_t>(std::string_view(stem).substr(kPrefix.size())) ||
      !std::filesystem::is_regular_file(path, error)) {
    return std::nullopt;
  }
  std::ifstream in(path);
  std::array<char, 256> session{};
  in.get(session.data(), session.size(), ',');
  return in.is_open() ? std::optional<std::string>(session.data()) : std::nullopt;
}

}  // namespace

std::vector<std::string> logs_of_same_run(const std::string& path) {
  auto session = session_of_log(path);
  if (!session) {
    return {};
  }
  const auto directory = std::filesystem::path(path).parent_path();
  std::vector<std::string> logs;
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory.empty() ? "." : directory, error), end;
       !error && at != end; at.increment(error)) {
    logs.push_back((directory / at->path().filename()).string());
  }
  std::ranges::sort(logs);
  std::erase_if(logs, [&session](const std::string& log) {
    const auto other = session_of_log(log);
    if (other && session->empty()) {
      session = other;
    }
    return !other || (!other->empty() && other != session);
  });
  return logs;
}

std::vector<std::pair<std::string, std::string>> initial_values_of_run(const std::string& log) {
  std::vector<std::pair<std::string, std::string>> values;
  const auto path = std::filesystem::path(log).replace_filename("history.jsonl");
  if (const auto history = check::load({path.string()})) {
    for (const auto& [key, value] : history->initial) {
      values.emplace_back(history->texts[key], history->texts[value]);
    }
  }
  return values;
}

}  // namespace kvorum::app
