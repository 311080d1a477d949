#include "app/common/shell/shell_line.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "base/shown_text.h"

namespace kvorum::app {
namespace {

namespace fs = std::filesystem;

// The first `kvorum` of PATH.
fs::path on_path() {
  const char* value = std::getenv("PATH");
  std::string_view rest = value == nullptr ? "" : value;
  while (!rest.empty()) {
    const auto end = std::min(rest.find(':'), rest.size());
    auto candidate = fs::path(rest.substr(0, end)) / "kvorum";
    std::error_code error;
    if (fs::is_regular_file(candidate, error)) {
      return candidate;
    }
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  return {};
}

}  // namespace

std::string program_word() {
  std::error_code error;
  const auto self = fs::read_symlink("/proc/self/exe", error);
  if (error || fs::equivalent(on_path(), self, error)) {
    return "kvorum";
  }
  const auto here = self.lexically_relative(fs::current_path(error));
  return shell_word(here.empty() || *here.begin() == ".." ? self.string() : here.string());
}

std::string address_flags(std::string_view host, std::uint16_t port) {
  const auto flags = "-p " + std::to_string(port);
  return host == "127.0.0.1" ? flags : "-h " + shell_word(host) + " " + flags;
}

std::string data_flag(std::string_view data) {
  return data == "./kvorum-data" ? std::string() : " --data " + shell_word(data);
}

std::string tls_flags(std::string_view file) {
  return file.empty() ? std::string() : " --tls --cacert " + shell_word(file);
}

}  // namespace kvorum::app
