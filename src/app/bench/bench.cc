// kvorum bench: puts a load on a cluster, or on a Redis, and tells what it cost.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "app/address_flags.h"
#include "app/config.h"
#include "app/endpoint.h"
#include "app/files.h"
#include "app/trust.h"
#include "app/unit_flags.h"
#include "app/verbs.h"
#include "load/report.h"
#include "load/runner.h"
#include "net/socket.h"
#include "text/status_line.h"

namespace kvorum::app {
namespace {

constexpr std::uint16_t kFirstPort = 7001;
constexpr std::size_t kOtherFiles = 64;

struct BenchFlags {
  load::Options options;
  std::vector<std::string> targets;
  ClusterAddress address;
  double reads_percent = 50;
  std::string distribution = "uniform";
  std::optional<Duration> duration;
  std::string json;
  bool quiet = false;
};

// A configuration stands for all its nodes, unless -h, -p or -u names one.
Result<void> find_targets(const BenchFlags& flags, load::Options& options) {
  auto address = flags.address;
  std::vector<client::Endpoint> configured;
  if (const auto path = address.config_path(); !path.empty()) {
    const auto config = load_config(path);
    if (!config) {
      return tl::unexpected(config.error());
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
      return tl::unexpected(std::move(target.error()));
    }
    options.targets.push_back(std::move(*target));
  }
  if (options.targets.empty() && (configured.empty() || address.has_host || address.has_port)) {
    select_node(address);
    options.targets = {address.endpoint};
  } else if (options.targets.empty()) {
    options.targets = std::move(configured);
  }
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

// For CLI11: changes the text, and has nothing to complain of.
std::string drop_percent_sign(std::string& text) {
  if (text.ends_with('%')) {
    text.pop_back();
  }
  return {};
}

void add_work_options(CLI::App* bench, BenchFlags& flags) {
  auto& plan = flags.options.plan;
  bench
      ->add_option("--reads", flags.reads_percent,
                   "Share of GETs, such as 50%; the other requests are SETs")
      ->transform(CLI::Validator(drop_percent_sign, ""))
      ->check(CLI::Range(0.0, 100.0))
      ->default_str("50%");
  bench->add_option("--keys", plan.keys, "Number of distinct keys")
      ->check(CLI::Range(std::uint64_t{1}, load::kMostKeys))
      ->capture_default_str();
  add_size_flag(
      bench, "--key-size", {.min = 1, .max = 65536},
      [&plan](std::uint64_t bytes) { plan.key_size = bytes; }, "Key size")
      ->transform(c_integer_to_decimal)
      ->default_str(std::to_string(plan.key_size));
  add_size_flag(
      bench, "--value-size", {.max = 512U << 20},
      [&plan](std::uint64_t bytes) { plan.value_size = bytes; }, "Value size")
      ->transform(c_integer_to_decimal)
      ->default_str(std::to_string(plan.value_size));
  bench
      ->add_option("--distribution", flags.distribution,
                   "Key distribution: uniform, or zipfian as in YCSB (0.99)")
      ->check(CLI::IsMember({"uniform", "zipfian"}))
      ->capture_default_str();
  bench->add_option("--seed", plan.seed, "Seed for keys, values and the order of reads and writes")
      ->capture_default_str();
  bench->add_option("-n,--keyspace", flags.options.keyspace,
                    "Database number or keyspace name (SELECT)");
  bench->add_option("--read-level", flags.options.read_level,
                    "Consistency level of GETs (default: that of the keyspace)");
  bench->add_option("--write-level", flags.options.write_level,
                    "Consistency level of SETs (default: that of the keyspace)");
  bench->add_flag("--fill", flags.options.fill, "Write every key once before measuring");
}

void add_pace_options(CLI::App* bench, BenchFlags& flags) {
  auto& options = flags.options;
  bench
      ->add_option("--clients", options.clients,
                   "Number of connections, spread evenly over the nodes")
      ->check(CLI::Range(1u, 100'000u))
      ->capture_default_str();
  bench
      ->add_option("--pipeline", options.pipeline,
                   "Maximum number of requests in flight per connection")
      ->check(CLI::Range(1u, 65'536u))
      ->capture_default_str();
  bench->add_option("--threads", options.threads, "Number of load-generator threads")
      ->check(CLI::Range(1u, 256u))
      ->capture_default_str();
  bench
      ->add_option("--rate", options.rate,
                   "Total requests per second on a fixed schedule (open loop); latency counts from "
                   "the scheduled time. Without it, each request follows a reply")
      ->check(CLI::Range(0.001, 1e9));
  bench->add_option("--requests", options.requests, "Stop after this many requests")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{1'000'000'000'000}));
  add_duration_flag(
      bench, "--duration", kTimeLimitRules,
      [&flags](Duration duration) { flags.duration = duration; },
      "Stop after this time, such as 500ms, 10s or 2m (default 5s without --requests)");
  add_duration_flag(
      bench, "--warm-up", {.bare_unit = 1s, .max = kTimeLimitRules.max},
      [&options](Duration duration) { options.warm_up = duration; },
      "Duration of the warm-up, which is not measured")
      ->default_str(format_duration(options.warm_up));
}

}  // namespace

void add_bench_verb(CLI::App& app, int& exit_code) {
  auto* bench = app.add_subcommand("bench", "Measure the throughput and latency of a cluster");
  const auto flags = std::make_shared<BenchFlags>();
  auto* targets = bench->add_option("targets", flags->targets,
                                    "HOST:PORT of each node to use, instead of -h and -p");
  flags->address.takes_database = true;
  add_address_flags(bench, flags->address);
  targets->excludes("--host", "--port", "--url", "--data");
  add_work_options(bench, *flags);
  add_pace_options(bench, *flags);
  bench->add_flag(
      "--redis", flags->options.redis,
      "The targets are Redis or compatible: no consistency levels and no server statistics");
  bench
      ->add_option("--json", flags->json,
                   "Print the result as JSON instead of the table, or also write it to FILE")
      ->expected(0, 1)
      ->default_str("-");
  bench->add_flag("--quiet", flags->quiet, "Show no progress");
  bench->callback([flags, &exit_code] { exit_code = run_bench(*flags); });
}

}  // namespace kvorum::app
