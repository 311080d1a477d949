#include "app/common/help/help_pages.h"

#include <algorithm>
#include <iterator>
#include <span>

#include "base/check.h"
#include "base/words.h"

namespace kvorum::app {
namespace {

constexpr HelpPage kHelpPages[] = {
    {"kvorum",
     "kvorum cluster start --detach\n"
     "kvorum cli -p 7001 set greeting hello\n"
     "kvorum help cluster start",
     "0 done, 1 failed or found a violation, 2 bad input, 3 undecided"},
    {"kvorum init",
     "kvorum init --data ./secured 10.0.0.1 10.0.0.2 10.0.0.3\n"
     "kvorum init --data ./secured --add 10.0.0.4"},
    {"kvorum server",
     "kvorum server --data ./node1 --node 1 --config cluster.toml --init\n"
     "kvorum server --data ./node4 --join 127.0.0.1:7001 --port 7004",
     "0 shut down cleanly, 1 failed, 2 bad input, 65 damaged data (only under systemd)"},
    {"kvorum cluster",
     "kvorum cluster start --detach\n"
     "kvorum cluster status\n"
     "kvorum cluster stop"},
    {"kvorum cluster start",
     "kvorum cluster start --detach\n"
     "kvorum cluster start --data ./trial --base-port 7006 --level eventual -W 2 -R 2 --detach"},
    {"kvorum cluster stop", "kvorum cluster stop --data ./kvorum-data"},
    {"kvorum cluster status", "kvorum cluster status"},
    {"kvorum cluster add", "kvorum cluster add"},
    {"kvorum cluster remove", "kvorum cluster remove 4"},
    {"kvorum cluster kill", "kvorum cluster kill 2 --hard"},
    {"kvorum cluster restart", "kvorum cluster restart 2"},
    {"kvorum members", "kvorum members -p 7001"},
    {"kvorum members list", "kvorum members list --data ./kvorum-data"},
    {"kvorum members can-stop", "kvorum members can-stop 2 -p 7001 --wait 1m",
     "0 they can stop, 1 they cannot, 2 bad input, 3 unknown"},
    {"kvorum members wait", "kvorum members wait 4 -p 7001 --timeout 10m"},
    {"kvorum members remove", "kvorum members remove 4 -p 7001"},
    {"kvorum members cancel", "kvorum members cancel 4 -p 7001"},
    {"kvorum members replace", "kvorum members replace 3 4 -p 7001"},
    {"kvorum status",
     "kvorum status -p 7001\n"
     "kvorum status --data ./kvorum-data --json",
     "0 all data is available, 1 some is not or no node answered, 2 bad input"},
    {"kvorum ready",
     "kvorum ready -p 7001 --wait 30s\n"
     "kvorum ready -u redis://127.0.0.1:7002 --reads --wait 5s",
     "0 ready, 1 not ready, 2 bad input"},
    {"kvorum recover",
     "kvorum recover --data ./kvorum-data --yes\n"
     "kvorum recover --data ./kvorum-data --reset-password"},
    {"kvorum cli",
     "kvorum cli --data ./kvorum-data\n"
     "kvorum cli -p 7001 -n fast --level quorum set cart milk\n"
     "kvorum cli -u redis://127.0.0.1:7002/fast --json get cart\n"
     "printf 'put x 1\\nget x\\n' | kvorum cli -p 7001 --record typed.csv && kvorum check "
     "typed.csv",
     "0 done, 1 a command failed or was not recorded, or no node answered, 2 bad input"},
    {"kvorum advise",
     "kvorum advise -p 7001 --reset\n"
     "kvorum advise --data ./kvorum-data --json",
     "0 done, 1 failed or a node did not answer, 2 bad input"},
    {"kvorum audit",
     "kvorum audit -p 7001 --for 3s\n"
     "kvorum audit -p 7001 --for 3s --prefix cache: --sample 1/1 --out cache.audit --json",
     "0 no violation, 1 a violation, 2 bad input, 3 unknown or incomplete"},
    {"kvorum backup",
     "kvorum backup --data ./kvorum-data --out monday.backup\n"
     "kvorum backup --verify monday.backup\n"
     "kvorum backup -p 7001 --follow history --keep 7\n"
     "kvorum backup --list history\n"
     "kvorum backup --from history --at latest --only-db 0 --out past.backup",
     "0 complete, 1 failed or incomplete (kept as FILE.incomplete, with --from as FILE), "
     "2 bad input"},
    {"kvorum restore",
     "kvorum restore monday.backup --data ./restored --base-port 7006\n"
     "kvorum restore monday.backup --data ./divided --partitions main=12"},
    {"kvorum import",
     "kvorum import dump.rdb -p 7001 --replace\n"
     "kvorum import monday.backup -p 7001 --only-db 0 --map-db 0=9\n"
     "kvorum import past.backup -p 7001 --only-db 0 --match 'greet*' --missing-only\n"
     "kvorum import redis://127.0.0.1:6379 --data ./kvorum-data --replace --verify"},
    {"kvorum export", "kvorum export dump.rdb -p 7001 --map-db fast=15",
     "0 complete, 1 failed or incomplete (kept as FILE.incomplete), 2 bad input"},
    {"kvorum demo",
     "kvorum demo\n"
     "kvorum demo read-repair",
     "0 every outcome occurred, 1 one did not, 2 bad input"},
    {"kvorum run",
     "kvorum run scenarios/linearizable.json\n"
     "kvorum run scenarios/store-buffering.json --sim --seed 7 --level linearizable --json\n"
     "kvorum run scenarios/linearizable.json --sim --compare eventual,linearizable --repeat 2",
     "0 as expected, 1 not as expected or failed, 2 bad input, 3 undecided"},
    {"kvorum check",
     "kvorum check history.jsonl\n"
     "kvorum check --model all --html report.html history.jsonl",
     "0 all ok, 1 a violation (with `all`: no model holds), 2 bad input, 3 unknown"},
    {"kvorum sim",
     "kvorum sim --seed 3 --set operations=100 --set faults_end_ms=500\n"
     "kvorum sim --seeds 1..2 --set nodes=3 --set operations=200",
     "0 ok, 1 a violation, 2 bad input, 3 undecided, 4 not converged"},
    {"kvorum bench",
     "kvorum bench --data ./kvorum-data --requests 5000 --reads 90% --read-level sequential\n"
     "kvorum bench -p 7001 -n fast --rate 500 --duration 1s --warm-up 0s --json"},
    {"kvorum completion",
     "source <(kvorum completion bash)\n"
     "kvorum completion zsh > _kvorum",
     "0 done, 2 bad input"},
    {"kvorum help", "kvorum help cluster start", "0 done, 2 bad input"},
};

struct FlagLabel {
  std::string_view path;  // empty: any command
  std::string_view label;
  std::string_view flags;  // of each option, its last name
};

constexpr std::string_view kMainFlags =
    "--partitions --level -N -W -R --conflict --conditions --durability";

constexpr FlagLabel kHelpSections[] = {
    {"kvorum server", "Membership",
     "--init --without --join --host --port --peers --no-bootstrap --zone"},
    {"kvorum server", "Resources", "--store --memory-budget --io-threads"},
    {"kvorum server", "Listeners",
     "--memcached --three-byte --sentinel --redis-cluster --probe-port --bind --bind-peers "
     "--bind-http --announce --unix-socket --plain-user --http-origin"},
    {"kvorum server", "The keyspace main", kMainFlags},
    {"kvorum server", "Link delays", "--links --unit"},
    {"kvorum cluster start", "Clients",
     "--http-origin --requirepass --memcached --three-byte --sentinel --redis-cluster"},
    {"kvorum cluster start", "The keyspace main", kMainFlags},
    {"kvorum cluster start", "Link delays", "--links --unit"},
    {"kvorum import", "Source", "--follow --source-cacert --source-cert"},
    {"kvorum run", "Link delays", "--links --unit --delay"},
    {"kvorum run", "Redis or Valkey", "--target --wait --replica-reads --beside"},
    {"kvorum run", "Output", "--out --feed --quiet --verbose --json"},
    {"kvorum check", "History", "--initial --clock-error --together"},
    {"kvorum check", "Output", "--json --html --stats"},
    {"kvorum bench", "Workload",
     "--reads --keys --key-size --value-size --distribution --seed --keyspace --read-level "
     "--write-level --fill"},
    {"kvorum bench", "Load",
     "--clients --pipeline --threads --rate --requests --duration --warm-up"},
};

// The first match counts.
constexpr FlagLabel kValueNames[] = {
    {"kvorum audit", "FILE", "--out"},
    {"kvorum backup", "FILE", "--out"},
    {"kvorum backup", "DIR", "--follow --list --from"},
    {"kvorum backup", "DAYS", "--keep"},
    {"kvorum backup", "TIME", "--at"},
    {"kvorum backup", "DATABASE", "--only-db"},
    {"kvorum export", "FILE", "--out"},
    {"kvorum check", "DURATION", "--budget --clock-error"},
    {"kvorum check", "SIZE", "--memory"},
    {"kvorum bench", "PERCENT", "--reads"},
    {"", "DIR", "--data --folder --out"},
    {"", "FILE",
     "--config --file --record --verify --links --html --json --scenario --unix-socket "
     "--source-cacert --source-cert"},
    {"", "HOST", "--host --bind --bind-peers --bind-http"},
    {"", "PORT",
     "--port --base-port --probe-port --sentinel --redis-cluster --memcached --three-byte"},
    {"", "HOST:PORT", "--join --feed"},
    {"", "ADDRESS", "--announce"},
    {"", "LIST", "--peers --zones"},
    {"", "NAME", "--zone --plain-user"},
    {"", "URL", "--url --target"},
    {"", "ORIGIN", "--http-origin"},
    {"", "ID", "--node --without"},
    {"", "DB", "--keyspace"},
    {"", "LEVEL", "--level --read-level --write-level"},
    {"", "MODE", "--durability"},
    {"", "MODELS", "--model"},
    {"", "KEY=VALUE", "--initial"},
    {"", "NAME=VALUE", "--set"},
    {"", "N|A..B", "--seeds"},
};

std::string_view label_of_flag(std::span<const FlagLabel> labels, std::string_view path,
                               std::string_view flag) {
  const auto found = std::ranges::find_if(labels, [&](const FlagLabel& one) {
    return (one.path.empty() || one.path == path) &&
           std::ranges::count(split_words(one.flags), flag) > 0;
  });
  return found == labels.end() ? std::string_view() : found->label;
}

}  // namespace

const HelpPage& help_page(std::string_view path) {
  const auto* const found = std::ranges::find(kHelpPages, path, &HelpPage::path);
  CHECK(found != std::end(kHelpPages), "`{}` has no help page", path);
  return *found;
}

std::string_view section_of(std::string_view path, std::string_view flag) {
  return label_of_flag(kHelpSections, path, flag);
}

std::string_view value_name(std::string_view path, std::string_view flag) {
  return label_of_flag(kValueNames, path, flag);
}

}  // namespace kvorum::app
