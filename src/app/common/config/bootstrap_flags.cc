#include "app/common/config/bootstrap_flags.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>

#include "app/common/config/config.h"
#include "app/common/unit_flags.h"
#include "model/spelling.h"

namespace kvorum::app {
namespace {

std::string check_main_level(const std::string& word) {
  const auto level = parse_main_level(word);
  return level || word == "session" ? std::string() : level.error().detail;
}

}  // namespace

void add_main_flags(CLI::App* command, MainWords& main) {
  const CLI::Range count(1u, std::uint32_t{Keyspace::kMaxReplicas});
  command
      ->add_option("--partitions", main.partitions,
                   "Number of partitions of `main` (default 1; leaderless 12)")
      ->check(CLI::Range(1u, kMaxPartitions));
  command
      ->add_option("--level", main.level,
                   "Default consistency level: linearizable (default), lease, sequential or "
                   "prefix. With eventual, one, causal, quorum or all, `main` is leaderless")
      ->transform([](const std::string& word) { return standard_spelling(word); })
      ->check(check_main_level);
  command->add_option("-N", main.n, "Leaderless: replicas of each key (default 3)")->check(count);
  command->add_option("-W", main.w, "Leaderless: acknowledgements that a write waits for")
      ->check(count);
  command->add_option("-R", main.r, "Leaderless: replies that a read waits for")->check(count);
  command
      ->add_option("--conflict", main.conflict,
                   "Leaderless: of concurrent writes, lww (default) keeps the latest, siblings "
                   "all, lexical the smallest value; merge combines counters, hashes and sets")
      ->check(CLI::IsMember({"lww", "siblings", "lexical", "merge"}));
  command
      ->add_option("--conditions", main.conditions,
                   "With --conflict merge: local lets one replica decide conditional writes, "
                   "transactions and one-key scripts. Never use it for locks")
      ->check(CLI::IsMember({"local", "refused"}));
  command->add_option("--durability", main.durability,
                      "Leaderless: fsync before an acknowledgement, or interval:100ms (default)");
}

void override_main_settings(const MainWords& main, Environment& environment) {
  const auto set = [&environment](const char* setting, const char* flag, const auto& value) {
    if (value) {
      environment.set_by_flag(setting, flag, fmt::to_string(*value));
    }
  };
  set("partitions", "--partitions", main.partitions);
  set("level", "--level", main.level);
  set("n", "-N", main.n);
  set("w", "-W", main.w);
  set("r", "-R", main.r);
  set("conflict", "--conflict", main.conflict);
  set("conditions", "--conditions", main.conditions);
  set("durability", "--durability", main.durability);
}

CLI::Option* add_links_flags(CLI::App* command, std::string& path, std::optional<Duration>& unit) {
  auto* links = command->add_option("--links", path,
                                    "A delay file: a list of servers, or a matrix of delays "
                                    "(docs/getting-started/course-systems.md)");
  add_delay_unit(command, unit)->needs(links);
  return links;
}

}  // namespace kvorum::app
