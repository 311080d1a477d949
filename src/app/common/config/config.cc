#include "app/common/config/config.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <optional>
#include <set>
#include <sstream>
#include <utility>

#include "access/password.h"
#include "app/common/config/config_section.h"
#include "app/common/config/discovery_ports.h"
#include "app/common/config/toml_text.h"
#include "app/common/draw.h"
#include "app/common/files.h"
#include "base/address.h"
#include "base/ascii.h"
#include "base/parse.h"
#include "base/units.h"
#include "client/endpoint.h"
#include "model/levels/level_table.h"

namespace kvorum::app {
namespace {

using MaybeError = std::optional<std::string>;

bool is_plain_name(const std::string& text) {
  return std::all_of(text.begin(), text.end(), [](char c) {
    return (c >= '0' && c <= '9') || (lower(c) >= 'a' && lower(c) <= 'z') || c == '.' || c == '-' ||
           c == '_';
  });
}

void read_other_ports(Section& section, NodeConfig& node) {
  section.number("peer_port", 1, 65535, node.peer_port);
  section.number("http_port", 0, 65535, node.http_port);
  for (const auto& kind : kDiscoveryPorts) {
    section.number(kind.setting, 0, 65535, node.*kind.field);
  }
  for (std::size_t i = 0; i < kProtocolCount; ++i) {
    section.number(kProtocols[i].setting, 0, 65535, node.more_ports[i]);
  }
}

MaybeError read_node(const toml::value& value, const std::string& file_name, NodeConfig& node) {
  if (!value.is_table()) {
    return fmt::format("{}:{}: each node must begin with [[node]]", file_name, line_number(value));
  }
  Section section(value, "[[node]]", file_name);
  std::uint32_t id = 0;
  section.number("id", 1, kMaxNodeId, id);
  section.text("host", node.host);
  node.host = unbracketed(node.host);
  if (!is_host(node.host)) {
    section.complain({"host"}, "host must be only a name or an address, such as \"10.0.0.5\"");
  }
  section.number("resp_port", 1, 65535, node.resp_port);
  read_other_ports(section, node);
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
    for (const auto port : node.all_ports()) {
      if (port != 0 && !addresses.emplace(node.host, port).second) {
        return fmt::format("{}: {} is used twice", file_name, join_host_port(node.host, port));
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
    top.complain({"node"}, "each node must begin with [[node]]");
    return std::nullopt;
  }
  for (const auto& value : nodes->as_array()) {
    if (auto error = read_node(value, file_name, config.nodes.emplace_back())) {
      return error;
    }
  }
  if (config.nodes.empty()) {
    top.complain({"node"}, "the file has no [[node]] section");
  }
  std::sort(config.nodes.begin(), config.nodes.end(),
            [](const auto& a, const auto& b) { return a.id < b.id; });
  return check_clashes(config, file_name);
}

// The replica counts must fit the number of nodes.
void read_main(Section& top, std::size_t nodes, ClusterConfig& config) {
  MainWords words;
  const char* blamed = nullptr;  // the key since which the words have been invalid
  const auto check = [&](const char* key) {
    if (describe_main(without_implied_quorums(words, nodes), nodes)) {
      blamed = nullptr;
    } else if (blamed == nullptr) {
      blamed = key;
    }
  };
  const auto number = [&](const char* key, std::uint32_t most, auto& into) {
    std::uint32_t value = 0;
    top.number(key, 1, most, value);
    into = value == 0 ? into : value;
    check(key);
  };
  const auto text = [&](const char* key, auto& into) {
    std::string value;
    top.text(key, value);
    into = value.empty() ? into : value;
    check(key);
  };
  text("level", words.level);
  number("partitions", kMaxPartitions, words.partitions);
  number("n", Keyspace::kMaxReplicas, words.n);
  number("w", Keyspace::kMaxReplicas, words.w);
  number("r", Keyspace::kMaxReplicas, words.r);
  text("conflict", words.conflict);
  text("conditions", words.conditions);
  text("durability", words.durability);
  config.level = words.level.value_or(config.level);
  words = without_implied_quorums(words, nodes);
  auto main = describe_main(words, nodes);
  if (!main) {
    return top.complain({blamed, "level"}, main.error().detail);
  }
  config.main = std::move(*main);
  words.durability = words.durability ? std::optional(durability_word(config.main)) : std::nullopt;
  const auto note = [&config](const char* key, const auto& value) {
    if (value) {
      config.bootstrap_settings[key] = fmt::to_string(*value);
    }
  };
  note("partitions", words.partitions);
  note("n", words.n);
  note("w", words.w);
  note("r", words.r);
  note("level", words.level);
  note("conflict", words.conflict);
  note("conditions", words.conditions);
  note("durability", words.durability);
}

void read_databases(Section& top, ClusterConfig& config) {
  std::optional<std::uint32_t> databases;
  top.number("databases", 1, kMostDatabases, databases);
  if (databases) {
    config.databases = *databases;
    config.bootstrap_settings["databases"] = std::to_string(*databases);
  }
}

// A password, or '#' and its hash as ACL LIST tells it. An error does not repeat it.
void read_password(Section& top, ClusterConfig& config) {
  std::string text;
  top.password("requirepass", text);
  const bool hashed = is_hashed_password(text);
  config.password = text.empty() ? "" : hashed ? text.substr(1) : access::hash_password(text);
}

void read_address_limits(Section& top, ClusterConfig& config) {
  std::string text;
  top.text("address_limits", text);
  const auto limits = access::parse_quota(text);
  if (!limits) {
    return top.complain({"address_limits"},
                        "address_limits must have the form \"max-connections=100 "
                        "max-commands=20000 max-unread=100000000\"");
  }
  config.address_limits = *limits;
}

// `tls` and `tls_certificate` both name the certificate file, which the key and CA default to.
void read_tls(Section& top, ClusterConfig& config) {
  std::string certificate;
  top.path("tls", config.tls);
  top.path("tls_certificate", certificate);
  top.path("tls_key", config.tls_key);
  top.path("tls_ca", config.tls_ca);
  top.flag("tls_clients_prove", config.clients_prove);
  top.flag("tls_required", config.tls_required);
  const auto is_variable = [&](const char* key) {
    return top.environment().source(key).has_value();
  };
  if (!config.tls.empty() && !certificate.empty() &&
      is_variable("tls") == is_variable("tls_certificate")) {
    top.complain({"tls_certificate"}, "set either tls or tls_certificate, not both");
  }
  if (!certificate.empty() && !is_variable("tls")) {
    config.tls = certificate;
  }
  if (config.tls.empty() && (!config.tls_key.empty() || !config.tls_ca.empty())) {
    top.complain({config.tls_key.empty() ? "tls_ca" : "tls_key"}, "tls_certificate is missing");
  }
  if (config.tls.empty() && config.clients_prove && is_variable("tls_clients_prove")) {
    top.complain({"tls_clients_prove"}, "tls_certificate is missing");
  }
}

// The key and the _FILE variable name a file. KVORUM_PEER_SECRET is the secret itself.
void read_peer_secret(Section& top, ClusterConfig& config) {
  const auto text = top.environment().find("peer_secret");
  if (!text || top.environment().find("peer_secret_file")) {
    return top.path("peer_secret", config.peer_secret);
  }
  top.text("peer_secret", config.peer_secret_text);
  config.peer_secret = variable_name("peer_secret");
  // A mistyped path must not become the secret. Base64 may begin with '/', but has no '.' or '-'.
  std::error_code ignored;
  if (std::filesystem::exists(*text, ignored) ||
      (text->starts_with('/') && text->find_first_of(".-_") != std::string::npos)) {
    top.complain({"peer_secret"}, "this is a path; name a file with KVORUM_PEER_SECRET_FILE");
  }
}

void read_settings(Section& top, ClusterConfig& config) {
  std::string cluster;
  top.text("cluster", cluster);
  config.cluster_is_automatic = cluster == "auto";
  const auto id = config.cluster_is_automatic ? draw() : parse_number<std::uint64_t>(cluster, 16);
  if (!cluster.empty() && (!id || *id == 0)) {
    top.complain({"cluster"}, "cluster must be 1 to 16 hex digits, not all zero");
  }
  config.cluster = ClusterId(id.value_or(0));
  read_databases(top, config);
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
  top.flag("protected_mode", config.protected_mode);
  read_tls(top, config);
  read_peer_secret(top, config);
  read_address_limits(top, config);
  top.text("sentinel_name", config.sentinel_name);
  if (!is_plain_name(config.sentinel_name)) {
    top.complain({"sentinel_name"},
                 "sentinel_name may contain only letters, digits, '.', '-' and '_'");
  }
  top.flag("maint_notifications", config.maint_notifications);
  top.choice("log_level", is_log_level, "debug, info, warn, error", config.log_level);
  if (config.election_timeout_ms < 2 * config.heartbeat_ms) {
    top.complain({"election_timeout_ms", "heartbeat_ms"},
                 "election_timeout_ms must be at least twice heartbeat_ms");
  }
  if (config.memory_budget_bytes.value_or(0) > 0 && config.store == "mem") {
    top.complain({"memory_budget_bytes"},
                 "memory_budget_bytes needs store = \"rocks\", because values above the budget "
                 "are kept on disk");
  }
}

// Several nodes would each generate another id.
void check_automatic_id(Section& top, const ClusterConfig& config) {
  if (config.cluster_is_automatic && config.nodes.size() > 1) {
    top.complain({"cluster"}, "cluster = \"auto\" needs a single node; several need the same id");
  }
}

MaybeError read_top(Section& top, const std::string& file_name, bool bootstraps,
                    ClusterConfig& config) {
  read_settings(top, config);
  top.require("cluster");
  auto nodes_error = read_nodes(top, file_name, config);
  check_automatic_id(top, config);
  read_main(top, bootstraps ? config.nodes.size() : kMaxNodes, config);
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

// Whether the line has the form "name value" of a redis.conf, in a file that lists no nodes.
bool is_redis_directive(std::string_view text, std::string_view line) {
  const auto blank = std::min(line.find_first_of(" \t"), line.size());
  const auto value = without_blanks(line.substr(blank));
  return is_plain_name(std::string(line.substr(0, blank))) && !value.empty() &&
         !value.starts_with('=') && !text.contains("[[node]]");
}

bool is_toml(std::string_view line) {
  try {
    std::istringstream stream(std::string(line) + '\n');
    return toml::parse(stream, "line").is_table();
  } catch (const std::exception&) {
    return false;
  }
}

// Why the line is no TOML: the usual slips in our words, the others in the parser's.
std::string explain(std::string_view line, const std::string& what) {
  if (line.starts_with("[node]")) {
    return "each node must begin with [[node]]";
  }
  if (is_toml(line)) {  // its value is fine, but its key may be repeated
    return first_line(what);
  }
  const auto code = line.substr(0, line.find('#'));  // without its comment
  const auto equals = std::min(code.find('='), code.size());
  const auto key = without_blanks(line.substr(0, equals));
  const auto value = without_blanks(code.substr(equals).substr(equals < code.size() ? 1 : 0));
  if (value.starts_with('"') && line.contains('\\')) {
    return "a backslash in double quotes begins an escape: double it, or use single quotes";
  }
  if (value.starts_with('"') || value.starts_with('\'')) {
    return "a string must end with its closing quote, and only a comment may follow";
  }
  if (line.starts_with("requirepass")) {  // a password is not for the screen
    return key == "requirepass" ? "a string needs quotes" : "requirepass needs = before its value";
  }
  if (value.empty()) {
    return equals < code.size() ? fmt::format("{} has no value", key) : first_line(what);
  }
  if (const auto on = parse_switch(value); on && value.size() > 1) {
    return fmt::format("a switch is true or false: {} = {}", key, *on);
  }
  const auto is_letter = [](char c) { return lower(c) >= 'a' && lower(c) <= 'z'; };
  const bool is_text = std::ranges::any_of(value, is_letter) || value.contains('/') ||
                       value.contains(':') || std::ranges::count(value, '.') > 1;
  if (is_text && !value.starts_with('[') && !value.starts_with('{')) {
    return fmt::format("a string needs quotes: {} = \"{}\"", key, value);
  }
  return first_line(what);
}

}  // namespace

MainWords without_implied_quorums(MainWords main, std::size_t nodes) {
  if (const auto level = parse_main_level(main.level.value_or("")); level && is_ordered(*level)) {
    const auto majority = nodes / 2 + 1;
    const auto read_replicas = is_linearizable(*level) ? majority : 1;
    if (main.w.value_or(0) <= majority && main.r.value_or(0) <= read_replicas) {
      main.w = main.r = std::nullopt;
    }
  }
  return main;
}

const NodeConfig* ClusterConfig::find(NodeId id) const {
  const auto at = std::find_if(nodes.begin(), nodes.end(),
                               [&](const NodeConfig& node) { return node.id == id; });
  return at == nodes.end() ? nullptr : &*at;
}

bool is_log_level(const std::string& word) {
  return word == "debug" || word == "info" || word == "warn" || word == "error";
}

bool is_store(const std::string& word) { return word == "rocks" || word == "mem"; }

bool is_hashed_password(const std::string& text) {
  return text.starts_with('#') && access::is_hash(text.substr(1));
}

Result<ClusterConfig> parse_config(const std::string& text, const std::string& file_name,
                                   const Environment& environment, bool bootstraps) {
  if (const auto checked = check_toml_text(text, file_name); !checked) {
    return std::unexpected(checked.error());
  }
  ClusterConfig config;
  try {
    std::istringstream stream(text);
    const auto root = toml::parse(stream, file_name);
    Section top(root, "the cluster's settings", file_name, environment);
    if (const auto error = read_top(top, file_name, bootstraps, config)) {
      return fail(ErrorCode::kConfig, "{}", *error);
    }
  } catch (const toml::syntax_error& error) {
    const auto line = line_to_blame(text, line_number(error));
    if (is_redis_directive(text, line_at(text, line))) {
      return fail(ErrorCode::kConfig,
                  "{}:{}: this looks like a redis.conf, which kvorum does not read; it needs a "
                  "cluster.toml with lines `key = value` (docs/operating/configuration.md)",
                  file_name, line);
    }
    return fail(ErrorCode::kConfig, "{}:{}: {}", file_name, line,
                explain(line_at(text, line), error.what()));
  } catch (const std::exception& error) {
    return fail(ErrorCode::kConfig, "{}: {}", file_name, first_line(error.what()));
  }
  return config;
}

Result<ClusterConfig> load_config(const std::string& path, const Environment& environment,
                                  bool bootstraps) {
  const auto text = read_file(path, kMaxConfigBytes);
  auto config = text ? parse_config(*text, path, environment, bootstraps)
                     : fail(ErrorCode::kConfig, "{}", text.error().detail);
  if (!config) {
    return config;
  }
  for (auto* const file : {&config->tls, &config->tls_key, &config->tls_ca, &config->peer_secret}) {
    if (!file->empty() && (file != &config->peer_secret || config->peer_secret_text.empty())) {
      *file = (std::filesystem::path(path).parent_path() / *file).string();
    }
  }
  return config;
}

Result<NodeConfig> with_port_variables(NodeConfig node, const Environment& environment) {
  const toml::value no_file = toml::table();
  Section section(no_file, "", "the environment", environment);
  read_other_ports(section, node);
  if (const auto error = section.finish()) {
    return fail(ErrorCode::kConfig, "{}", *error);
  }
  return node;
}

std::set<std::string> setting_variables() {
  const toml::value no_file = toml::table();
  Section section(no_file, "", "");
  ClusterConfig config;
  NodeConfig node;
  read_settings(section, config);
  read_main(section, 1, config);
  read_other_ports(section, node);
  return section.variables();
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
  out += fmt::format("databases = {}\n", config.databases);
  const auto add_if_set = [&out](const char* key, const auto& number) {
    if (number) {
      out += fmt::format("{} = {}\n", key, *number);
    }
  };
  add_if_set("command_memory_bytes", config.command_memory_bytes);
  add_if_set("script_timeout_ms", config.script_timeout_ms);
  add_if_set("script_total_timeout_ms", config.script_total_timeout_ms);
  add_if_set("script_memory_bytes", config.script_memory_bytes);
  add_if_set("maxmemory_clients", config.maxmemory_clients);
  add_if_set("max_pipeline_bytes", config.max_pipeline_bytes);
  add_if_set("io_threads", config.io_threads);
  add_if_set("memory_budget_bytes", config.memory_budget_bytes);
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
  for (const auto& [key, file] :
       {std::pair("tls_key", &config.tls_key), std::pair("tls_ca", &config.tls_ca),
        std::pair("peer_secret", &config.peer_secret)}) {
    out += file->empty() ? "" : fmt::format("{} = {}\n", key, toml::format(toml::value(*file)));
  }
  if (config.sentinel_name != kDefaultSentinelName) {
    out += fmt::format("sentinel_name = \"{}\"\n", config.sentinel_name);
  }
  out += config.maint_notifications ? "maint_notifications = true\n" : "";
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
    out += main.local_conditions ? "conditions = \"local\"\n" : "";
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
  for (const auto& kind : kDiscoveryPorts) {
    const auto port = node.*kind.field;
    out += port == 0 ? "" : fmt::format("{} = {}\n", kind.setting, port);
  }
  for (std::size_t i = 0; i < kProtocolCount; ++i) {
    const auto port = node.more_ports[i];
    out += port == 0 ? "" : fmt::format("{} = {}\n", kProtocols[i].setting, port);
  }
  return out;
}

std::vector<std::uint16_t> NodeConfig::all_ports() const {
  auto all = ports();
  for (const auto& kind : kDiscoveryPorts) {
    all.push_back(this->*kind.field);
  }
  return all;
}

std::optional<NodeConfig> with_client_port(NodeConfig node, int resp_port) {
  const int distance = resp_port - node.resp_port;
  bool fits = true;
  const auto shift = [&](std::uint16_t& port) {
    fits = fits && (port == 0 || (port + distance > 0 && port + distance <= UINT16_MAX));
    port = static_cast<std::uint16_t>(port == 0 ? 0 : port + distance);
  };
  for (auto* port : {&node.resp_port, &node.peer_port, &node.http_port}) {
    shift(*port);
  }
  for (const auto& kind : kDiscoveryPorts) {
    shift(node.*kind.field);
  }
  std::ranges::for_each(node.more_ports, shift);
  return fits ? std::optional(node) : std::nullopt;
}

}  // namespace kvorum::app
