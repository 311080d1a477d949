// The KVORUM_ variables of a process. The setting `a_b` and the flag `--a-b` are KVORUM_A_B.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"

namespace kvorum::app {

std::string variable_name(std::string_view setting);

// true, yes, on and 1, or their opposites, in any case.
std::optional<bool> parse_switch(std::string_view text);
// Items are separated by commas or white space.
std::vector<std::string> split_list(std::string_view text);

// All NAME=value entries of this process.
std::vector<std::string> process_variables();
// Those for the nodes that `kvorum cluster` and `kvorum run` start. The nodes' settings are in
// their cluster.toml, so they inherit only the client variables, KVORUM_IO_THREADS and
// KVORUM_PLAIN_USER.
std::vector<std::string> local_node_variables();

// Errors are kConfig, begin with the variable's name and never contain a secret.
class Environment {
 public:
  Environment() = default;
  // Skips empty variables, those of clients, packages and tests, and Kubernetes service links.
  explicit Environment(const std::vector<std::string>& entries);

  // Without surrounding white space.
  std::optional<std::string> find(std::string_view setting) const;
  // The name of the setting's flag, of its variable, or of the _FILE form, if one of them is set.
  std::optional<std::string> source(const std::string& setting) const;
  // The absolute path of a readable file, from either form. Empty if neither is set.
  Result<std::string> path(const std::string& setting) const;
  // The variable's exact value, or the first line of the file in its _FILE form.
  Result<std::string> password(const std::string& setting) const;

  // Replaces the variable's value with that of a flag, which errors then name.
  void set_by_flag(std::string_view setting, std::string flag, std::string value);
  void erase(std::string_view setting) { values_.erase(variable_name(setting)); }
  std::vector<std::string> names() const;

 private:
  Result<void> check_one_form(const std::string& setting) const;

  std::map<std::string, std::string> values_;
  std::map<std::string, std::string> flags_;  // by variable
};

}  // namespace kvorum::app
