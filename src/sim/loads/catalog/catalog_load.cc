#include "sim/loads/catalog/catalog_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/sha1.h"
#include "sim/engine/errors.h"
#include "sim/invariants/regular.h"
#include "sim/loads/backup/backups.h"

namespace kvorum::sim {
namespace {

// The first items are libraries, and the others scripts.
constexpr std::size_t kLibraries = 2;
constexpr std::size_t kCatalogItems = 5;
constexpr Duration kChangePause = 150ms;
constexpr Duration kCallPause = 100ms;
// SCRIPT LOAD stops waiting for other keyspaces after 1 s, on a clock that may run fast. So does
// EVALSHA on the Cluster port, for a leader.
constexpr Duration kCompleteLoad = 700ms;
constexpr std::uint64_t kChangesPerKeyspace = 15;
constexpr std::uint64_t kMaxLateKeyspaces = 2;

std::string item_name(std::size_t item) {
  return fmt::format("{}{}", item < kLibraries ? "library" : "script", item);
}

std::string script_text(std::size_t item) { return fmt::format("return '{}'", item_name(item)); }

// Library 0 may write, so only the leader runs it.
std::string library_text(std::size_t item, const std::string& version) {
  return fmt::format(
      "#!lua name={0}\nredis.register_function{{function_name='{0}', flags={{{1}}}, "
      "callback=function() return '{2}' end}}",
      item_name(item), item == 0 ? "" : "'no-writes'", version);
}

Caller::Args call_command(std::size_t item, Prng& random) {
  const char* suffix = item != 0 && random.chance(1, 2) ? "_RO" : "";
  const bool is_library = item < kLibraries;
  return {fmt::format("{}{}", is_library ? "FCALL" : "EVALSHA", suffix),
          is_library ? item_name(item) : sha1_hex(script_text(item)), "1",
          fmt::format("key{}", random.below(8))};
}

}  // namespace

void CatalogLoad::start() {
  options_.catalog_clients > 0 ? change() : void();
  for (std::int64_t i = 0; i < options_.catalog_clients; ++i) {
    clients_.next(clients_.emplace_back());
  }
}

Target CatalogLoad::any_target() {
  const auto late = std::min(changes_ / kChangesPerKeyspace, kMaxLateKeyspaces);
  const auto which = random_.below(2 + late);
  return {caller_.any_node(random_), which == 0   ? "main"
                                     : which == 1 ? kExtraKeyspace
                                                  : fmt::format("late{}", which - 1)};
}

void CatalogLoad::change() {
  if (stopping_) {
    return;
  }
  auto& events = cluster_.events();
  if (paused_) {
    return events.after(kChangePause, [this] { change(); });
  }
  auto first = random_.below(kCatalogItems);
  auto end = first + 1;
  const auto kind = random_.below(8);
  std::optional<std::string> value;
  Caller::Args args;
  if (first >= kLibraries && kind < 6) {
    value = item_name(first);
    args = {"SCRIPT", "LOAD", script_text(first)};
  } else if (first >= kLibraries) {
    first = kLibraries;
    end = kCatalogItems;
    args = {"SCRIPT", "FLUSH"};
  } else if (kind < 6) {
    value = fmt::format("v{}", next_version_++);
    args = {"FUNCTION", "LOAD", "REPLACE", library_text(first, *value)};
  } else if (kind == 6) {
    args = {"FUNCTION", "DELETE", item_name(first)};
  } else {
    first = 0;
    end = kLibraries;
    args = {"FUNCTION", "FLUSH"};
  }
  caller_.record(any_target(), args, [=, this](HistoryRecord record, const wire::Reply& reply) {
    record.value = value;
    on_changed(std::move(record), reply, first, end);
  });
}

void CatalogLoad::on_changed(HistoryRecord record, const wire::Reply& reply, std::size_t first,
                             std::size_t end) {
  if (reply.is_error() && !is_unavailable(reply) && reply.text != "ERR Library not found") {
    cluster_.fail(Failure::kSafety, "replies", "a catalog change was answered -" + reply.text);
  }
  record.op = record.value ? HistoryOp::kPut : HistoryOp::kDelete;
  if (record.ended == Ended::kOk && first >= kLibraries && record.value &&
      Duration(record.end_ns - record.start_ns) > kCompleteLoad) {
    record.ended = Ended::kUnknown;
  }
  for (auto item = first; item < end; ++item) {
    record.key = item_name(item);
    history_.push_back(record);
  }
  if (record.ended == Ended::kOk) {
    counts_["catalog changes"] = ++changes_;
    // Other nodes are most likely to lag right now.
    cluster_.events().after(Duration(1), [this, first] {
      call(first, [] {});
      call(first, [] {});
    });
  }
  cluster_.events().after(draw_exponential(random_, kChangePause), [this] { change(); });
}

void CatalogLoad::step(Client& client) {
  call(random_.below(kCatalogItems),
       [this, &client] { clients_.wait(client, draw_exponential(random_, kCallPause)); });
}

void CatalogLoad::call(std::size_t item, const std::function<void()>& then) {
  const auto target = any_target();
  caller_.record(target, call_command(item, random_),
                 [=, this](HistoryRecord record, const wire::Reply& reply) {
                   on_called(item, std::move(record), reply);
                   then();
                 });
}

void CatalogLoad::on_called(std::size_t item, HistoryRecord record, const wire::Reply& reply) {
  if (is_unavailable(reply) ||
      (has_code(reply, ErrorCode::kNoScript) && redirects_clients(cluster_.options()) &&
       Duration(record.end_ns - record.start_ns) > kCompleteLoad)) {
    return;
  }
  if (!reply.is_error()) {
    record.value = reply.text;
    ++counts_["catalog calls"];
  } else if (!has_code(reply, ErrorCode::kNoScript) && reply.text != "ERR Function not found") {
    cluster_.fail(Failure::kSafety, "replies",
                  fmt::format("{} was answered -{}", item_name(item), reply.text));
  }
  record.ended = Ended::kOk;
  record.key = item_name(item);
  history_.push_back(std::move(record));
}

void CatalogLoad::check_restored(Caller& restored, const BackupFile& file) {
  for (std::size_t item = 0; item < kCatalogItems; ++item) {
    const auto node = restored.any_node(random_);
    on_called(item, file.as_read(), restored.insist({node}, call_command(item, random_)));
  }
  check_last();
}

void CatalogLoad::check_last() {
  for (const auto& read : irregular_reads(loss_.weaken(history_))) {
    cluster_.fail(Failure::kSafety, "calls run the current code", describe_read(read));
  }
}

const LoadType kCatalogLoad = {.create = create_load<CatalogLoad>};

}  // namespace kvorum::sim
