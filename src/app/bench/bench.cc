// kvorum bench: puts a load on a cluster, or on a Redis, and tells what it cost.
#include <fmt/format.h>

#include <cstdio>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "app/bench/bench_flags.h"
#include "app/common/address_flags.h"
#include "app/common/config/config.h"
#include "app/common/config/trust.h"
#include "app/common/files.h"
#include "app/common/verbs.h"
#include "client/endpoint.h"
#include "load_generator/report.h"
#include "load_generator/runner.h"
#include "net/socket.h"
#include "text/status_line.h"

namespace kvorum::app {
namespace {

constexpr std::uint16_t kFirstPort = 7001;
constexpr std::size_t kOtherFiles = 64;

// A configuration stands for all its nodes, unless -h, -p or -u names one.
Result<void> find_targets(const BenchFlags& flags, load::Options& options) {
  auto address = flags.address;
  std::vector<client::Endpoint> configured;
  if (const auto path = address.config_path(); !path.empty()) {
    const auto config = load_config(path);
    if (!config) {
      return std::unexpected(config.error());
    }
    trust_nodes(*config);
    for (const auto& node : config->nodes) {
      configured.push_back({node.host, node.resp_port});
    }
  } else if (auto trusted = trust_environment(Environment(process_variables())); !trusted) {
    return trusted;
  }
  if (auto applied = apply_url(address); !applied) {
    return applied;
  }
  options.keyspace = options.keyspace.empty() ? address.database : options.keyspace;
  for (const auto& text : flags.targets) {
    if (text.find("://") != std::string::npos) {
      return fail(ErrorCode::kConfig, "a cluster's URL must follow -u");
    }
    auto target = parse_endpoint(text, kFirstPort, "bench");
    if (!target) {
      return std::unexpected(std::move(target.error()));
    }
    options.targets.push_back(std::move(*target));
  }
  if (options.targets.empty() && (configured.empty() || address.has_host || address.has_port)) {
    select_node(address);
    options.targets = {address.endpoint};
  } else if (options.targets.empty()) {
    options.targets = std::move(configured);
  }
  use_local_server_password(options.targets);
  return {};
}

// What no single flag can tell by itself.
Result<void> check(const load::Options& options) {
  if (options.threads > options.clients) {
    return fail(ErrorCode::kConfig, "--threads {}: there are only {} connections", options.threads,
                options.clients);
  }
  if (const auto least = load::key_digits(options.plan.keys); options.plan.key_size < least) {
    return fail(ErrorCode::kConfig, "--key-size {}: {} keys need {} bytes each",
                options.plan.key_size, options.plan.keys, least);
  }
  if (options.redis && (!options.read_level.empty() || !options.write_level.empty())) {
    return fail(ErrorCode::kConfig,
                "Redis has no consistency levels: --redis excludes --read-level and --write-level");
  }
  if (net::raise_file_limit(options.clients + kOtherFiles) < options.clients + kOtherFiles) {
    return fail(ErrorCode::kConfig, "--clients {}: this exceeds the open-file limit of the process",
                options.clients);
  }
  return {};
}

}  // namespace

int run_bench(const BenchFlags& flags) {
  auto options = flags.options;
  options.plan.reads = flags.reads_percent / 100;
  options.plan.distribution =
      flags.distribution == "zipfian" ? load::Distribution::kZipfian : load::Distribution::kUniform;
  if (flags.duration || options.requests > 0) {
    options.duration = flags.duration.value_or(Duration());
  }
  auto ready = find_targets(flags, options);
  ready = ready ? check(options) : ready;
  if (!ready) {
    return complain(kBadInput, ready.error().detail);
  }
  StatusLine line;
  const auto show = [&line](const load::Progress& progress) {
    line.draw(fmt::format("{}: {:.0f} s, {} requests, {:.0f} per second", progress.phase,
                          progress.seconds, progress.answered, progress.rate));
  };
  const bool shows = !flags.quiet && line.is_terminal();
  const auto measured =
      load::run(options, shows ? show : std::function<void(const load::Progress&)>());
  line.clear();
  if (!measured) {
    return complain(measured.error().code == ErrorCode::kConfig ? kBadInput : kFailed,
                    measured.error().detail);
  }
  if (flags.json == "-") {
    fmt::print("{}", load::json(options, *measured));
  } else {
    fmt::print("{}", load::table(options, *measured));
    if (!flags.json.empty()) {
      if (const auto written = write_file(flags.json, load::json(options, *measured)); !written) {
        return complain(kFailed, written.error().detail);
      }
    }
  }
  return measured->ended == load::Ended::kFailed ? complain(kFailed, measured->why) : kOk;
}

}  // namespace kvorum::app
