// kvorum advise
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <vector>

#include "app/common/address_flags.h"
#include "app/common/admin/admin.h"
#include "app/common/verbs.h"
#include "client/client.h"
#include "client/error_reply.h"
#include "front/advice_json.h"
#include "text/counts.h"
#include "text/table.h"

namespace kvorum::app {
namespace {

struct AdviseFlags {
  ClusterAddress address;
  bool all = false;
  bool json = false;
  bool reset = false;
};

std::string advice_text(const wire::Reply& row, ByteView name, ByteView absent = "-") {
  const auto& field = field_of(row, name);
  return printable(field.is_nil() ? absent : ByteView(field.text));
}

std::string advice_prefix(const wire::Reply& row) {
  return advice_text(row, "prefix", "(other keys)");
}

std::string advice_time(const wire::Reply& row, ByteView name) {
  const double ms = static_cast<double>(field_of(row, name).integer) / 1000;
  return ms < 10     ? fmt::format("{:.2f} ms", ms)
         : ms < 1000 ? fmt::format("{:.0f} ms", ms)
                     : fmt::format("{:.1f} s", ms / 1000);
}

std::vector<std::string> advice_cells(const wire::Reply& row) {
  const auto number = [&row](ByteView name) { return field_of(row, name).integer; };
  return {advice_text(row, "keyspace"),
          advice_prefix(row),
          advice_text(row, "level"),
          std::to_string(number("reads")),
          std::to_string(number("local_reads")),
          std::to_string(number("writes")),
          std::to_string(number("samples")),
          advice_text(row, "stale"),
          number("stale_samples") == 0 ? "-"
                                       : fmt::format("{} / {}", advice_time(row, "stale_mean_usec"),
                                                     advice_time(row, "stale_max_usec")),
          number("samples") == number("failed_samples") ? "-" : advice_time(row, "saved_usec"),
          std::to_string(number("conflicts"))};
}

void print_advice_table(const std::vector<wire::Reply>& rows) {
  TextRows lines;
  lines.reserve(rows.size() + 1);
  lines.push_back({"keyspace", "prefix", "level", "reads", "local", "writes", "samples",
                   "stale if local", "by mean / max", "saved per read", "conflicts"});
  for (const auto& row : rows) {
    lines.push_back(advice_cells(row));
  }
  fmt::print("{}", text_table(lines));
}

void print_advice_entry(const wire::Reply& row) {
  fmt::print("\n{} {}", advice_text(row, "keyspace"), advice_prefix(row));
  if (const auto& share = field_of(row, "wait_share_ppm"); !share.is_nil()) {
    fmt::print(" ({:.1f}% of the waiting time)", static_cast<double>(share.integer) / 1e4);
  }
  if (!field_of(row, "unknown").is_nil()) {
    fmt::print("\n  cannot tell: {}\n", advice_text(row, "unknown"));
  } else if (field_of(row, "command").is_nil()) {
    fmt::print("\n  keep the current level\n");
  } else {
    fmt::print(
        "\n  if these keys are a cache,\n  try: {}\n  risk: {}\n  stale reads: {}\n  evidence: "
        "{}\n",
        advice_text(row, "command"), advice_text(row, "risk"), advice_text(row, "stale"),
        advice_text(row, "evidence"));
  }
  for (const auto& warning : field_of(row, "warnings").elements) {
    fmt::print("  warning: {}\n", printable(warning.text));
  }
}

// Prints the suggestions, and then the other prefixes with warnings or too little evidence.
void print_advice_entries(const std::vector<wire::Reply>& rows, bool all) {
  constexpr std::size_t kMaxWarnedPrefixes = 5;
  for (const auto& row : rows) {
    if (!field_of(row, "command").is_nil() && (all || field_of(row, "top").integer != 0)) {
      print_advice_entry(row);
    }
  }
  std::size_t warned = 0;
  for (const auto& row : rows) {
    const bool has_reason =
        !field_of(row, "warnings").elements.empty() || !field_of(row, "unknown").is_nil();
    if (field_of(row, "command").is_nil() && has_reason &&
        (all || ++warned <= kMaxWarnedPrefixes)) {
      print_advice_entry(row);
    }
  }
}

void print_advice(const wire::Reply& advice, bool all) {
  fmt::print("{}\n", printable(field_of(advice, "summary").text));
  const auto& rows = field_of(advice, "rows").elements;
  print_advice_entries(rows, all);
  if (all && !rows.empty()) {
    fmt::print("\n");
    print_advice_table(rows);
  }
  const auto nodes = field_of(advice, "nodes").elements.size();
  const auto requests = static_cast<std::uint64_t>(field_of(advice, "requests").integer);
  fmt::print("\nObserved {} in {} s on {} of {}.{}\n", counted(requests, "request"),
             field_of(advice, "observed_ms").integer / 1000, nodes,
             counted(nodes + field_of(advice, "silent_nodes").elements.size(), "node"),
             all || rows.empty() ? "" : " --all lists every prefix.");
  for (const auto& note : field_of(advice, "notes").elements) {
    fmt::print("{}\n", printable(note.text));
  }
}

int run_advise(AdviseFlags& flags) {
  if (const auto resolved = resolve_address(flags.address); !resolved) {
    return report(resolved.error());
  }
  client::Client connection(client::Options{{flags.address.endpoint}});
  std::vector<ByteView> args{"KV.ADVISE"};
  if (flags.reset) {
    args.emplace_back("RESET");
  }
  const auto reply = connection.call(args, client::Repeat::kHarmless);
  if (!reply) {
    return complain(kFailed, reply.error().detail);
  }
  if (reply->is_error()) {
    return complain(kFailed, client::is_unknown_command(*reply)
                                 ? "this is not the data port of kvorum 0.9.0 or later"
                                 : client::explain_error(*reply));
  }
  if (flags.reset) {
    fmt::print("the observations of all nodes are reset\n");
    return kOk;
  }
  if (flags.json) {
    fmt::print("{}", front::advice_json(*reply));
  } else {
    print_advice(*reply, flags.all);
  }
  std::fflush(stdout);
  const auto& silent = field_of(*reply, "silent_nodes").elements;
  return silent.empty() ? kOk
                        : complain(kFailed, fmt::format("the report is incomplete: node {} did "
                                                        "not answer",
                                                        silent.front().integer));
}

}  // namespace

void add_advise_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<AdviseFlags>();
  auto* advise = app.add_subcommand(
      "advise", "Estimate what weaker consistency levels would gain and risk for real traffic");
  add_address_flags(advise, flags->address);
  advise->add_flag("--all", flags->all, "Print every suggestion and warning, and the statistics");
  auto* json = advise->add_flag("--json", flags->json, "Print the report as JSON");
  advise->add_flag("--reset", flags->reset, "Discard the observations of all nodes, and start anew")
      ->excludes(json);
  advise->callback([flags, &exit_code] { exit_code = run_advise(*flags); });
}

}  // namespace kvorum::app
