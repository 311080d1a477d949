#include "app/config.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <optional>
#include <set>
#include <sstream>
#include <toml.hpp>
#include <utility>

#include "access/password.h"
#include "app/files.h"
#include "base/ascii.h"
#include "base/parse.h"
#include "base/units.h"
#include "base/utf8.h"

namespace kvorum::app {
namespace {

constexpr std::int64_t kMaxMs = 86'400'000;

// toml11 changed these interfaces in version 4.
#if TOML11_VERSION_MAJOR >= 4
std::size_t line_number(const toml::value& value) { return value.location().first_line_number(); }
std::size_t line_number(const toml::syntax_error& error) {
  const auto& errors = error.errors();
  return errors.empty() || errors.front().locations().empty()
             ? 1
             : errors.front().locations().front().first.first_line_number();
}
#else
std::size_t line_number(const toml::value& value) { return value.location().line(); }
std::size_t line_number(const toml::syntax_error& error) { return error.location().line(); }
#endif

// One table of the file: hands out its keys, and at the end whatever nobody asked for. Keeps the
// first error.
class Section {
 public:
  Section(const toml::value& value, std::string name, const std::string& file_name)
      : table_(value.as_table()),
        line_(line_number(value)),
        name_(std::move(name)),
        file_name_(file_name) {}

  void number(const char* key, std::int64_t least, std::int64_t most, auto& out) {
    const auto* value = find(key);
    if (value == nullptr) {
      return;
    }
    if (!value->is_integer()) {
      return complain(*value, fmt::format("{} must be a whole number", key));
    }
    if (value->as_integer() < least || value->as_integer() > most) {
      return complain(*value, fmt::format("{} must be from {} to {}", key, least, most));
    }
    using Out = std::remove_reference_t<decltype(out)>;
    if constexpr (std::is_integral_v<Out>) {
      out = static_cast<Out>(value->as_integer());
    } else {
      out = static_cast<typename Out::value_type>(value->as_integer());
    }
  }

  // Reads a number of milliseconds, or a string with a unit.
  void milliseconds(const char* key, std::int64_t least, auto& out) {
    const auto* value = find(key);
    if (value == nullptr || !value->is_string()) {
      return number(key, least, kMaxMs, out);
    }
    const auto duration = parse_duration(
        toml::get<std::string>(*value),
        {.bare_unit = 1ms, .resolution = 1ms, .min = least * 1ms, .max = kMaxMs * 1ms});
    if (!duration) {
      return complain(*value, fmt::format("{}: {}", key, duration.error().detail));
    }
    out = *duration / 1ms;
  }

  // Reads a number of bytes, or a string with a unit.
  void size(const char* key, std::int64_t least, std::int64_t most, auto& out) {
    const auto* value = find(key);
    if (value == nullptr || !value->is_string()) {
      return number(key, least, most, out);
    }
    const auto bytes = parse_size(
        toml::get<std::string>(*value),
        {.min = static_cast<std::uint64_t>(least), .max = static_cast<std::uint64_t>(most)});
    if (!bytes) {
      return complain(*value, fmt::format("{}: {}", key, bytes.error().detail));
    }
    out = *bytes;
  }

  void text(const char* key, std::string& out) {
    const auto* value = find(key);
    if (value == nullptr) {
      return;
    }
    if (!value->is_string() || toml::get<std::string>(*value).empty()) {
      return complain(*value, fmt::format("{} must be a quoted string", key));
    }
    out = toml::get<std::string>(*value);
  }

  void flag(const char* key, bool& out) {
    const auto* value = find(key);
    if (value == nullptr) {
      return;
    }
    if (!value->is_boolean()) {
      return complain(*value, fmt::format("{} must be true or false", key));
    }
    out = value->as_boolean();
  }

  void texts(const char* key, std::vector<std::string>& out) {
    const auto* value = find(key);
    if (value == nullptr) {
      return;
    }
    const auto wrong = fmt::format("{} must be a list of strings: [\"...\"]", key);
    if (!value->is_array()) {
      return complain(*value, wrong);
    }
    for (const auto& one : value->as_array()) {
      if (!one.is_string() || toml::get<std::string>(one).empty()) {
        return complain(*value, wrong);
      }
      out.push_back(toml::get<std::string>(one));
    }
  }

  void choice(const char* key, bool (*fits)(const std::string&), const char* choices,
              std::string& out) {
    text(key, out);
    if (!fits(out)) {
      complain_at(line_of(key), fmt::format("{} must be one of {}", key, choices));
    }
  }

  void require(const char* key) {
    if (table_.find(key) == table_.end()) {
      complain_at(line_, fmt::format("key '{}' is missing in {}", key, name_));
    }
  }

  const toml::value* find(const char* key) {
    known_.insert(key);
    const auto at = table_.find(key);
    return at == table_.end() ? nullptr : &at->second;
  }

  std::size_t line_of(const char* key) const {
    const auto at = table_.find(key);
    return at == table_.end() ? line_ : line_number(at->second);
  }

  void complain(const toml::value& value, const std::string& text) {
    complain_at(line_number(value), text);
  }
  void complain_at(std::size_t line, const std::string& text) {
    if (!error_) {
      error_ = fmt::format("{}:{}: {}", file_name_, line, text);
    }
  }

  // Typos come first: a misspelt key also makes a key missing.
  std::optional<std::string> finish() {
    const toml::value* first = nullptr;
    std::string first_key;
    for (const auto& [key, value] : table_) {
      if (!known_.contains(key) && (first == nullptr || line_number(value) < line_number(*first))) {
        first = &value;
        first_key = key;
      }
    }
    if (first != nullptr) {
      error_ = fmt::format("{}:{}: unknown key '{}' in {}", file_name_, line_number(*first),
                           first_key, name_);
    }
    return error_;
  }

 private:
  const toml::table& table_;
  std::size_t line_;
  std::string name_;
  const std::string& file_name_;
  std::set<std::string> known_;
  std::optional<std::string> error_;
};

using MaybeError = std::optional<std::string>;

bool is_plain_name(const std::string& text) {
  return std::all_of(text.begin(), text.end(), [](char c) {
    return (c >= '0' && c <= '9') || (lower(c) >= 'a' && lower(c) <= 'z') || c == '.' || c == '-' ||
           c == '_';
  });
}

// A name or an address alone. The address of IPv6 stands without brackets.
bool is_host(const std::string& text) {
  if (text.find(':') != std::string::npos) {
    in6_addr ignored{};
    return ::inet_pton(AF_INET6, text.substr(0, text.find('%')).c_str(), &ignored) == 1;
  }
  return is_plain_name(text);
}

MaybeError read_node(const toml::value& value, const std::string& file_name, NodeConfig& node) {
  if (!value.is_table()) {
    return fmt::format("{}:{}: each node must begin with [[node]]", file_name, line_number(value));
  }
  Section section(value, "[[node]]", file_name);
  std::uint32_t id = 0;
  section.number("id", 1, kMaxNodeId, id);
  section.text("host", node.host);
  if (!is_host(node.host)) {
    section.complain_at(section.line_of("host"),
                        "host must be only a name or an address, such as \"10.0.0.5\"");
  }
  section.number("resp_port", 1, 65535, node.resp_port);
  section.number("peer_port", 1, 65535, node.peer_port);
  section.number("http_port", 0, 65535, node.http_port);
  section.number("sentinel_port", 0, 65535, node.sentinel_port);
  for (std::size_t i = 0; i < kProtocolCount; ++i) {
    section.number(kProtocols[i].setting, 0, 65535, node.more_ports[i]);
  }
  section.require("id");
  section.require("resp_port");
  section.require("peer_port");
  node.id = NodeId(id);
  return section.finish();
}

// Two nodes of one id, or two listeners at one address.
MaybeError check_clashes(const ClusterConfig& config, const std::string& file_name) {
  std::set<NodeId> ids;
  std::set<std::pair<std::string, std::uint16_t>> addresses;
  for (const auto& node : config.nodes) {
    if (!ids.insert(node.id).second) {
      return fmt::format("{}: two nodes have the id {}", file_name, node.id.value());
    }
    auto ports = node.ports();
    ports.push_back(node.sentinel_port);
    for (const auto port : ports) {
      if (port != 0 && !addresses.emplace(node.host, port).second) {
        return fmt::format("{}: {}:{} is used twice", file_name, node.host, port);
      }
    }
  }
  return std::nullopt;
}

MaybeError read_nodes(Section& top, const std::string& file_name, ClusterConfig& config) {
  const auto* nodes = top.find("node");
  if (nodes == nullptr) {
    top.complain_at(1, "the file has no [[node]] section");
    return std::nullopt;
  }
  if (!nodes->is_array()) {
    top.complain(*nodes, "each node must begin with [[node]]");
    return std::nullopt;
  }
  for (const auto& value : nodes->as_array()) {
    if (auto error = read_node(value, file_name, config.nodes.emplace_back())) {
      return error;
    }
  }
  if (config.nodes.empty()) {
    top.complain(*nodes, "the file has no [[node]] section");
  }
  std::sort(config.nodes.begin(), config.nodes.end(),
            [](const auto& a, const auto& b) { return a.id < b.id; });
  return check_clashes(config, file_name);
}

// When the nodes are known: the counts must fit them.
void read_main(Section& top, ClusterConfig& config) {
  MainWords words;
  const auto number = [&](const char* key, std::uint32_t most, auto& into) {
    std::uint32_t value = 0;
    top.number(key, 1, most, value);
    into = value == 0 ? into : value;
  };
  const auto text = [&](const char* key, auto& into) {
    std::string value;
    top.text(key, value);
    into = value.empty() ? into : value;
  };
  number("partitions", kMaxPartitions, words.partitions);
  number("n", Keyspace::kMaxReplicas, words.n);
  number("w", Keyspace::kMaxReplicas, words.w);
  number("r", Keyspace::kMaxReplicas, words.r);
  text("level", words.level);
  text("conflict", words.conflict);
  text("durability", words.durability);
  config.level = words.level.value_or(config.level);
  auto main = describe_main(words, config.nodes.size());
  if (!main) {
    return top.complain_at(top.line_of("level"), main.error().detail);
  }
  config.main = std::move(*main);
}

// A password, or '#' and its hash as ACL LIST tells it. An error does not repeat it.
void read_password(Section& top, ClusterConfig& config) {
  std::string text;
  top.text("requirepass", text);
  const bool hashed = text.starts_with('#') && access::is_hash(text.substr(1));
  config.password = text.empty() ? "" : hashed ? text.substr(1) : access::hash_password(text);
}

void read_address_limits(Section& top, ClusterConfig& config) {
  std::string text;
  top.text("address_limits", text);
  const auto limits = access::parse_quota(text);
  if (!limits) {
    return top.complain_at(top.line_of("address_limits"),
                           "address_limits must have the form \"max-connections=100 "
                           "max-commands=20000 max-unread=100000000\"");
  }
  config.address_limits = *limits;
}

MaybeError read_top(const toml::value& root, const std::string& file_name, ClusterConfig& config) {
  Section top(root, "the cluster's settings", file_name);
  std::string cluster;
  top.text("cluster", cluster);
  const auto id = parse_number<std::uint64_t>(cluster, 16);
  if (!cluster.empty() && (!id || *id == 0)) {
    top.complain_at(top.line_of("cluster"), "cluster must be 1 to 16 hex digits, not all zero");
  }
  config.cluster = ClusterId(id.value_or(0));
  top.number("databases", 1, kMostDatabases, config.databases);
  top.milliseconds("election_timeout_ms", 10, config.election_timeout_ms);
  top.milliseconds("heartbeat_ms", 1, config.heartbeat_ms);
  top.milliseconds("request_timeout_ms", 1, config.request_timeout_ms);
  top.milliseconds("script_timeout_ms", 1, config.script_timeout_ms);
  top.milliseconds("script_total_timeout_ms", 1, config.script_total_timeout_ms);
  top.size("script_memory_bytes", 1 << 20, INT64_MAX, config.script_memory_bytes);
  top.size("max_value_bytes", 1, static_cast<std::int64_t>(kMaxValueBytes), config.max_value_bytes);
  top.size("reserve_bytes", 0, INT64_MAX, config.reserve_bytes);
  top.size("command_memory_bytes", 1, INT64_MAX, config.command_memory_bytes);
  top.size("maxmemory_clients", 0, INT64_MAX, config.maxmemory_clients);
  top.size("max_pipeline_bytes", 1, INT64_MAX, config.max_pipeline_bytes);
  top.number("io_threads", 0, kMaxIoThreads, config.io_threads);
  top.size("memory_budget_bytes", 0, INT64_MAX, config.memory_budget_bytes);
  top.choice("store", is_store, "rocks, mem", config.store);
  top.texts("http_origins", config.http_origins);
  read_password(top, config);
  top.text("tls", config.tls);
  top.flag("tls_clients_prove", config.clients_prove);
  top.text("peer_secret", config.peer_secret);
  top.flag("tls_required", config.tls_required);
  read_address_limits(top, config);
  top.text("sentinel_name", config.sentinel_name);
  if (!is_plain_name(config.sentinel_name)) {
    top.complain_at(top.line_of("sentinel_name"),
                    "sentinel_name may contain only letters, digits, '.', '-' and '_'");
  }
  top.choice("log_level", is_log_level, "debug, info, warn, error", config.log_level);
  if (config.election_timeout_ms < 2 * config.heartbeat_ms) {
    top.complain_at(top.line_of("election_timeout_ms"),
                    "election_timeout_ms must be at least twice heartbeat_ms");
  }
  if (config.memory_budget_bytes.value_or(0) > 0 && config.store == "mem") {
    top.complain_at(top.line_of("memory_budget_bytes"),
                    "memory_budget_bytes needs store = \"rocks\", because values above the budget "
                    "are kept on disk");
  }
  top.require("cluster");
  auto nodes_error = read_nodes(top, file_name, config);
  read_main(top, config);
  auto error = top.finish();
  return error ? error : nodes_error;
}

// toml11 explains over several lines with a drawing; its first line without the function's name
// says what is wrong.
std::string first_line(std::string what) {
  what = what.substr(0, what.find('\n'));
  for (const std::string prefix : {"[error] ", "toml::"}) {
    if (what.starts_with(prefix)) {
      what.erase(0, prefix.size());
    }
  }
  const auto colon = what.find(": ");
  return what.starts_with("parse_") && colon != std::string::npos ? what.substr(colon + 2) : what;
}

std::string_view without_blanks(std::string_view text) {
  const auto first = std::min(text.find_first_not_of(" \t\r"), text.size());
  return text.substr(first, text.find_last_not_of(" \t\r") + 1 - first);
}

// By its number, from 1.
std::string_view line_at(std::string_view text, std::size_t number) {
  for (; number > 1; --number) {
    text.remove_prefix(std::min(text.find('\n'), text.size() - 1) + 1);
  }
  return without_blanks(text.substr(0, text.find('\n')));
}

// If a table can't begin there: the first [node] is to blame, before or behind the others.
std::size_t line_to_blame(std::string_view text, std::size_t number) {
  if (line_at(text, number).starts_with("[")) {
    for (std::size_t at = 1; at <= number; ++at) {
      if (line_at(text, at).starts_with("[node]")) {
        return at;
      }
    }
  }
  return number;
}

// Why the line is no TOML: the usual slips in our words, the others in the parser's.
std::string explain(std::string_view line, const std::string& what) {
  const auto code = line.substr(0, line.find('#'));  // without its comment
  const auto equals = std::min(code.find('='), code.size());
  const auto value = without_blanks(code.substr(equals).substr(equals < code.size() ? 1 : 0));
  if (!is_utf8(line)) {
    return "not UTF-8: save the file as UTF-8";
  }
  if (line.starts_with("requirepass")) {
    return "a string needs quotes";  // and a password is not for the screen
  }
  const auto is_letter = [](char c) { return lower(c) >= 'a' && lower(c) <= 'z'; };
  const bool has_unit = parse_duration(value) || (parse_size(value) && is_letter(value.back()));
  if (has_unit || (!value.empty() && is_letter(value.front()))) {
    return fmt::format("a string needs quotes: {} = \"{}\"", without_blanks(line.substr(0, equals)),
                       value);
  }
  return line.starts_with("[node]") ? "each node must begin with [[node]]" : first_line(what);
}

}  // namespace

const NodeConfig* ClusterConfig::find(NodeId id) const {
  const auto at = std::find_if(nodes.begin(), nodes.end(),
                               [&](const NodeConfig& node) { return node.id == id; });
  return at == nodes.end() ? nullptr : &*at;
}

bool is_log_level(const std::string& word) {
  return word == "debug" || word == "info" || word == "warn" || word == "error";
}

bool is_store(const std::string& word) { return word == "rocks" || word == "mem"; }

Result<ClusterConfig> parse_config(const std::string& text, const std::string& file_name) {
  ClusterConfig config;
  try {
    std::istringstream stream(text);
    const auto root = toml::parse(stream, file_name);
    if (const auto error = read_top(root, file_name, config)) {
      return fail(ErrorCode::kConfig, "{}", *error);
    }
  } catch (const toml::syntax_error& error) {
    const auto line = line_to_blame(text, line_number(error));
    return fail(ErrorCode::kConfig, "{}:{}: {}", file_name, line,
                explain(line_at(text, line), error.what()));
  } catch (const std::exception& error) {
    return fail(ErrorCode::kConfig, "{}: {}", file_name, first_line(error.what()));
  }
  return config;
}

Result<ClusterConfig> load_config(const std::string& path) {
  const auto text = read_file(path);
  auto config =
      text ? parse_config(*text, path) : fail(ErrorCode::kConfig, "{}", text.error().detail);
  if (!config) {
    return config;
  }
  for (auto* const file : {&config->tls, &config->peer_secret}) {
    if (!file->empty()) {
      *file = (std::filesystem::path(path).parent_path() / *file).string();
    }
  }
  return config;
}

std::string format_config(const ClusterConfig& config) {
  std::string out = fmt::format(
      "# Written by `kvorum`. docs/cluster.example.toml explains every key.\n"
      "cluster = \"{:016x}\"\nelection_timeout_ms = {}\nheartbeat_ms = {}\n"
      "request_timeout_ms = {}\nmax_value_bytes = {}\nreserve_bytes = {}\nstore = \"{}\"\n"
      "level = \"{}\"\nlog_level = \"{}\"\npartitions = {}\n",
      config.cluster.value(), config.election_timeout_ms, config.heartbeat_ms,
      config.request_timeout_ms, config.max_value_bytes, config.reserve_bytes, config.store,
      config.level, config.log_level, config.main.partitions);
  if (config.databases > 1) {
    out += fmt::format("databases = {}\n", config.databases);
  }
  const auto add_if_set = [&out](const char* key, const auto& number) {
    if (number) {
      out += fmt::format("{} = {}\n", key, *number);
    }
  };
  add_if_set("command_memory_bytes", config.command_memory_bytes);
  add_if_set("script_timeout_ms", config.script_timeout_ms);
  add_if_set("script_total_timeout_ms", config.script_total_timeout_ms);
  add_if_set("script_memory_bytes", config.script_memory_bytes);
  if (config.maxmemory_clients) {
    out += fmt::format("maxmemory_clients = {}\n", *config.maxmemory_clients);
  }
  if (config.max_pipeline_bytes) {
    out += fmt::format("max_pipeline_bytes = {}\n", *config.max_pipeline_bytes);
  }
  if (config.io_threads) {
    out += fmt::format("io_threads = {}\n", *config.io_threads);
  }
  if (config.memory_budget_bytes) {
    out += fmt::format("memory_budget_bytes = {}\n", *config.memory_budget_bytes);
  }
  if (!config.password.empty()) {
    out += fmt::format("requirepass = \"#{}\"\n", config.password);
  }
  if (const auto limits = quota_text(config.address_limits); !limits.empty()) {
    out += fmt::format("address_limits = \"{}\"\n", limits.substr(1));
  }
  if (!config.tls.empty()) {
    out += fmt::format("tls = {}\ntls_clients_prove = {}\n", toml::format(toml::value(config.tls)),
                       config.clients_prove);
  }
  if (!config.peer_secret.empty()) {
    out += fmt::format("peer_secret = {}\n", toml::format(toml::value(config.peer_secret)));
  }
  if (config.sentinel_name != kDefaultSentinelName) {
    out += fmt::format("sentinel_name = \"{}\"\n", config.sentinel_name);
  }
  if (!config.tls_required) {
    out += "tls_required = false\n";
  }
  if (!config.http_origins.empty()) {
    out += "http_origins = [";
    for (const auto& origin : config.http_origins) {
      out += fmt::format("{}{}", &origin == config.http_origins.data() ? "" : ", ",
                         toml::format(toml::value(origin)));
    }
    out += "]\n";
  }
  if (const auto& main = config.main; main.leaderless()) {
    out += fmt::format("n = {}\nw = {}\nr = {}\nconflict = \"{}\"\ndurability = \"{}\"\n", main.n,
                       main.w, main.r, to_string(main.conflict), durability_word(main));
  }
  for (const auto& node : config.nodes) {
    out += format_node(node);
  }
  return out;
}

std::string format_node(const NodeConfig& node) {
  auto out = fmt::format(
      "\n[[node]]\nid = {}\nhost = \"{}\"\nresp_port = {}\npeer_port = {}\nhttp_port = {}\n",
      node.id.value(), node.host, node.resp_port, node.peer_port, node.http_port);
  out += node.sentinel_port == 0 ? "" : fmt::format("sentinel_port = {}\n", node.sentinel_port);
  for (std::size_t i = 0; i < kProtocolCount; ++i) {
    const auto port = node.more_ports[i];
    out += port == 0 ? "" : fmt::format("{} = {}\n", kProtocols[i].setting, port);
  }
  return out;
}

std::optional<NodeConfig> with_client_port(NodeConfig node, int resp_port) {
  const int distance = resp_port - node.resp_port;
  bool fits = true;
  const auto shift = [&](std::uint16_t& port) {
    fits = fits && (port == 0 || (port + distance > 0 && port + distance <= UINT16_MAX));
    port = static_cast<std::uint16_t>(port == 0 ? 0 : port + distance);
  };
  for (auto* port : {&node.resp_port, &node.peer_port, &node.http_port, &node.sentinel_port}) {
    shift(*port);
  }
  std::ranges::for_each(node.more_ports, shift);
  return fits ? std::optional(node) : std::nullopt;
}

}  // namespace kvorum::app
