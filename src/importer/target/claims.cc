#include "importer/target/claims.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <string>
#include <vector>

namespace kvorum::app::importer {
namespace {

Result<void> send_import_mark(Target& target, std::uint64_t number, ByteView step) {
  return target.call({"KV.KEYSPACE", "IMPORT", std::to_string(number), step})
      .transform([](const wire::Reply&) {});
}

Result<void> check_claimable(Target& target, std::uint64_t number) {
  target.select(number);
  return target.count_keys().and_then([number](std::uint64_t keys) -> Result<void> {
    if (keys == 0) {
      return {};
    }
    return fail(ErrorCode::kIo,
                "the source has begun to write to database {} of the target, which already has {}. "
                "--map-db chooses another destination, and --replace would delete these keys",
                number, counted(keys, "key"));
  });
}

}  // namespace

Result<void> mark_databases(Target& target, TargetInfo& info,
                            const std::set<std::uint64_t>& numbers) {
  for (const auto number : numbers) {
    if (!info.supports_marks || info.importing.contains(number)) {
      continue;
    }
    auto sent = send_import_mark(target, number, "BEGIN");
    if (sent || sent.error().code != ErrorCode::kNoPerm) {  // its outcome may be unknown
      info.marked.insert(number);
    }
    if (!sent) {
      return sent;
    }
  }
  return {};
}

Result<void> unmark_databases(Target& target, TargetInfo& info) {
  while (!info.marked.empty()) {
    if (auto sent = send_import_mark(target, *info.marked.begin(), "END"); !sent) {
      return sent;
    }
    info.marked.erase(info.marked.begin());
  }
  return {};
}

Result<void> claim_databases(Target& target, TargetInfo& info,
                             const std::set<std::uint64_t>& numbers, Console& console) {
  for (const auto number : numbers) {
    if (info.claimed.contains(number)) {
      continue;
    }
    // The first check keeps another application's database open. The second one sees the writes
    // that preceded the mark.
    auto claimed = create_databases(target, info, {number}, console)
                       .and_then([&] { return check_claimable(target, number); })
                       .and_then([&] { return mark_databases(target, info, {number}); })
                       .and_then([&] { return check_claimable(target, number); });
    if (!claimed) {
      return claimed;
    }
    info.claimed.insert(number);
    if (info.importing.contains(number)) {
      info.marked.insert(number);
    }
  }
  return {};
}

Result<void> replace_contents(Target& target, const TargetInfo& info, const Scope& scope,
                              Console& console) {
  std::vector<std::string> names;
  names.reserve(scope.databases.size() + 1);
  for (const auto number : scope.databases) {
    names.push_back(fmt::format("database {} ({})", number, info.keyspaces.at(number)));
  }
  if (scope.functions) {
    names.emplace_back("the function libraries");
  }
  if (!names.empty()) {
    console.print(fmt::format("Emptying {}", fmt::join(names, ", ")));
  }
  return make_empty(target, scope);
}

}  // namespace kvorum::app::importer
