#include "app/bench/bench_flags.h"

#include <CLI/CLI.hpp>
#include <memory>

#include "app/common/unit_flags.h"
#include "app/common/verbs.h"

namespace kvorum::app {
namespace {

// A CLI11 transformer, which returns no error.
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
