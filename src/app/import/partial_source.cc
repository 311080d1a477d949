#include "app/import/partial_source.h"

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <sstream>
#include <vector>

#include "app/units.h"
#include "base/parse.h"

namespace kvorum::app::importer {
namespace {

constexpr std::size_t kRedisClusterSlots = 16384;

// The columns of CLUSTER NODES.
enum NodeColumn : std::size_t { kIdColumn = 0, kFlagsColumn = 2, kPrimaryColumn, kSlotsColumn = 8 };

// "5" or "0-8191". A slot in migration is listed again in brackets, which count as nothing.
std::size_t slots_in_range(ByteView range) {
  const auto dash = range.find('-');
  const auto first = parse_number<std::size_t>(range.substr(0, dash));
  const auto last =
      dash == ByteView::npos ? first : parse_number<std::size_t>(range.substr(dash + 1));
  return first && last && *first <= *last ? *last - *first + 1 : 0;
}

}  // namespace

std::size_t count_own_slots(ByteView cluster_nodes) {
  std::vector<std::vector<std::string>> nodes;
  std::string primary;
  std::istringstream lines{std::string(cluster_nodes)};
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::vector<std::string> columns{std::istream_iterator<std::string>(words), {}};
    if (columns.size() < kSlotsColumn) {
      continue;
    }
    if (columns[kFlagsColumn].find("myself") != std::string::npos) {
      primary = columns[columns[kPrimaryColumn] == "-" ? kIdColumn : kPrimaryColumn];
    }
    nodes.push_back(std::move(columns));
  }
  std::size_t slots = 0;
  for (const auto& columns : nodes) {
    for (std::size_t i = kSlotsColumn; i < columns.size() && columns[kIdColumn] == primary; ++i) {
      // The keys of a slot that is being moved away are on two nodes.
      const bool leaving = columns[i].find("->-") != std::string::npos;
      slots =
          leaving ? slots - std::min<std::size_t>(slots, 1) : slots + slots_in_range(columns[i]);
    }
  }
  return slots;
}

Result<void> check_has_all_slots(ReplicaLink& source) {
  const auto nodes = source.ask({"CLUSTER", "NODES"});
  if (!nodes) {
    return tl::unexpected(nodes.error());
  }
  if (nodes->text.find("myself") != Bytes::npos) {
    const auto slots = count_own_slots(nodes->text);
    return slots >= kRedisClusterSlots
               ? Result<void>()
               : fail(ErrorCode::kConfig,
                      "the source is one shard of a Redis Cluster: it has {} of the {} hash slots, "
                      "and the keys of the others would be missing. To import only this shard, "
                      "save it with `redis-cli --rdb` and import that file.",
                      with_commas(slots), with_commas(kRedisClusterSlots));
  }
  // CLUSTER may be forbidden or renamed. Every user may send HELLO.
  return source.ask({"HELLO", "2"}).and_then([](const wire::Reply& hello) -> Result<void> {
    for (std::size_t i = 0; i + 1 < hello.elements.size(); i += 2) {
      if (hello.elements[i].text == "mode" && hello.elements[i + 1].text == "cluster") {
        return fail(ErrorCode::kConfig,
                    "the source is a node of a Redis Cluster, and may be one shard of several: "
                    "allow its user CLUSTER NODES, so that the import can check that");
      }
    }
    return {};
  });
}

// The files are named PREFIX.SEQUENCE.base.rdb and PREFIX.SEQUENCE.incr.aof.
Result<void> check_has_no_later_writes(const std::string& base_path) {
  namespace fs = std::filesystem;
  std::error_code error;
  const auto base = fs::canonical(base_path, error);
  if (error || !fs::is_regular_file(base, error)) {
    return {};
  }
  const auto prefix = base.filename().string().ends_with(".base.rdb")
                          ? base.stem().stem().stem().string() + "."
                          : std::string();
  for (fs::directory_iterator file(base.parent_path(), error);
       !error && file != fs::directory_iterator(); file.increment(error)) {
    const auto name = file->path().filename().string();
    std::error_code unknown_size;
    if (name.starts_with(prefix) && name.ends_with(".incr.aof") &&
        file->file_size(unknown_size) != 0) {
      return fail(ErrorCode::kConfig,
                  "{} is the base of an append-only file (AOF), and lacks the later writes in {}. "
                  "Start Redis on that directory and import from the server, or copy the base "
                  "file elsewhere to import it alone.",
                  base_path, name);
    }
  }
  return {};
}

}  // namespace kvorum::app::importer
