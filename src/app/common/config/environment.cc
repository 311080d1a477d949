#include "app/common/config/environment.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/words.h"
#include "client/login.h"

namespace kvorum::app {
namespace {

constexpr std::string_view kVariablePrefix = "KVORUM_";
constexpr std::string_view kWhiteSpace = " \t\r\n";

constexpr auto kClientVariables = std::to_array<std::string_view>(
    {"USER", "PASSWORD", "PASSWORD_FILE", "CACERT", "CERT", "KEY", "SOURCE_PASSWORD"});
constexpr auto kPackageAndTestVariables = std::to_array<std::string_view>(
    {"OPTIONS", "BACKUP_OPTIONS", "APPS_ON_REDIS", "BACKLOG", "BIN", "PORTS", "PRINT_SCRIPT",
     "REDIS_SERVER", "RELEASED", "REWRITE", "SCREENSHOTS", "SEED", "SEEDS", "TWIN_COMMANDS",
     "TWIN_SEED", "VALKEY"});

bool is_client_variable(std::string_view name) {
  return std::ranges::count(kClientVariables, name.substr(kVariablePrefix.size())) > 0;
}

bool belongs_to_other_tools(std::string_view name) {
  return is_client_variable(name) || name.starts_with("KVORUM_TEST_") ||
         std::ranges::count(kPackageAndTestVariables, name.substr(kVariablePrefix.size())) > 0;
}

// For a service S, Kubernetes sets S_SERVICE_HOST, S_SERVICE_PORT, S_SERVICE_PORT_<port name>,
// S_PORT=tcp://..., and S_PORT_<number>_TCP alone and with _PROTO, _PORT and _ADDR.
bool is_service_link(std::string_view name, std::string_view value) {
  if (name.ends_with("_PORT") && (value.starts_with("tcp://") || value.starts_with("udp://") ||
                                  value.starts_with("sctp://"))) {
    return true;
  }
  for (std::string_view previous; !name.empty();) {
    const auto word = take_until(name, '_');
    if ((previous == "SERVICE" && (word == "HOST" || word == "PORT")) ||
        (previous == "PORT" && parse_number<std::uint16_t>(word))) {
      return true;
    }
    previous = word;
  }
  return false;
}

std::string_view without_white_space(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(kWhiteSpace), text.size()));
  return text.substr(0, text.find_last_not_of(kWhiteSpace) + 1);
}

}  // namespace

std::string variable_name(std::string_view setting) {
  auto name = std::string(kVariablePrefix) + upper(setting);
  std::ranges::replace(name, '-', '_');
  return name;
}

std::optional<bool> parse_switch(std::string_view text) {
  const auto word = lower(text);
  if (word == "true" || word == "yes" || word == "on" || word == "1") {
    return true;
  }
  if (word == "false" || word == "no" || word == "off" || word == "0") {
    return false;
  }
  return std::nullopt;
}

std::vector<std::string> split_list(std::string_view text) {
  std::vector<std::string> items;
  while (!text.empty()) {
    const auto end = std::min(text.find_first_of(", \t\r\n"), text.size());
    if (end > 0) {
      items.emplace_back(text.substr(0, end));
    }
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return items;
}

std::vector<std::string> process_variables() {
  std::vector<std::string> entries;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    entries.emplace_back(*entry);
  }
  return entries;
}

std::vector<std::string> local_node_variables() {
  auto entries = process_variables();
  std::erase_if(entries, [](std::string_view entry) {
    const auto name = take_until(entry, '=');
    return name.starts_with(kVariablePrefix) && !is_client_variable(name) &&
           name != "KVORUM_IO_THREADS" && name != "KVORUM_PLAIN_USER";
  });
  return entries;
}

Environment::Environment(const std::vector<std::string>& entries) {
  for (std::string_view value : entries) {
    const auto name = take_until(value, '=');
    if (name.starts_with(kVariablePrefix) && !without_white_space(value).empty() &&
        !belongs_to_other_tools(name) && !is_service_link(name, value)) {
      values_.emplace(name, value);
    }
  }
}

std::optional<std::string> Environment::find(std::string_view setting) const {
  const auto found = values_.find(variable_name(setting));
  if (found == values_.end()) {
    return std::nullopt;
  }
  return std::string(without_white_space(found->second));
}

std::optional<std::string> Environment::source(const std::string& setting) const {
  for (const auto& name : {variable_name(setting), variable_name(setting + "_file")}) {
    if (values_.contains(name)) {
      return flags_.contains(name) ? flags_.at(name) : name;
    }
  }
  return std::nullopt;
}

void Environment::set_by_flag(std::string_view setting, std::string flag, std::string value) {
  values_[variable_name(setting)] = std::move(value);
  flags_[variable_name(setting)] = std::move(flag);
}

Result<void> Environment::check_one_form(const std::string& setting) const {
  if (find(setting) && find(setting + "_file")) {
    return fail(ErrorCode::kConfig, "{0} and {0}_FILE are both set; remove one",
                variable_name(setting));
  }
  return {};
}

Result<std::string> Environment::path(const std::string& setting) const {
  const auto name = source(setting);
  if (!name) {
    return std::string();
  }
  return check_one_form(setting).and_then([&]() -> Result<std::string> {
    const std::string file(without_white_space(values_.at(*name)));
    // PEM, as it is or in base64.
    if (file.find("-----BEGIN") != std::string::npos || file.starts_with("LS0tLS1CRUdJTi")) {
      return fail(ErrorCode::kConfig, "{} must be the path of a file, not its contents", *name);
    }
    std::error_code ignored;
    const bool is_directory = std::filesystem::is_directory(file, ignored);
    if (is_directory || ::access(file.c_str(), R_OK) != 0) {
      const char* const cause = std::strerror(is_directory ? EISDIR : errno);
      return fail(ErrorCode::kConfig, "{}: {}: {}", *name, file, cause);
    }
    return std::filesystem::absolute(file, ignored).string();
  });
}

Result<std::string> Environment::password(const std::string& setting) const {
  return check_one_form(setting).and_then([&]() -> Result<std::string> {
    if (const auto file = find(setting + "_file")) {
      return client::read_password_file(variable_name(setting + "_file"), *file);
    }
    return find(setting) ? values_.at(variable_name(setting)) : std::string();
  });
}

std::vector<std::string> Environment::names() const {
  std::vector<std::string> all;
  all.reserve(values_.size());
  for (const auto& entry : values_) {
    all.push_back(entry.first);
  }
  return all;
}

}  // namespace kvorum::app
