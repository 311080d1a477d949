// Reads audit files.
#include <fmt/format.h>

#include "base/utf8.h"
#include "check/input/parts.h"
#include "check/positions/fields.h"
#include "check/positions/file.h"
#include "check/positions/json.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::check::positions {
namespace {

constexpr std::int64_t kLatestStartMs = 7'258'118'400'000;  // the year 2200

class FileReader {
 public:
  explicit FileReader(const Source& source) : source_(source) {}

  Result<History> run() && {
    if (!is_audit_file(source_)) {
      return source_.error(1,
                           "not a file of `kvorum audit --out`: the first line is not its header");
    }
    JsonItems items(source_);
    simdjson::dom::parser parser;
    auto item = items.next();
    for (; item && *item; item = items.next()) {
      const auto [text, line] = **item;
      Fields::Element object;
      if (const auto error = parser.parse(text.data(), text.size(), false).get(object)) {
        return source_.error(line, "not JSON: {}", simdjson::error_message(error));
      }
      read_line(Fields(object, problem_));
      if (!problem_.empty()) {
        return source_.error(line, "{}", problem_);
      }
    }
    if (!item) {
      return std::unexpected(item.error());
    }
    if (announced_ && *announced_ != history_.records()) {
      history_.coverage.notes.push_back(fmt::format(
          "the audit wrote {} records, but the file has {}", *announced_, history_.records()));
    }
    return std::move(history_);
  }

 private:
  void read_line(const Fields& fields) {
    if (!std::exchange(has_header_, true)) {
      read_header(fields);
      return;
    }
    if (fields.has("format")) {
      problem_ = "another audit begins here; each needs its own file, because their clocks differ";
      return;
    }
    fields.require({"op", "partition", "position"});
    const auto op = fields.text("op");
    if (op == "change") {
      fields.require({"key"});
      history_.changes.insert(
          {read_partition(fields, false), fields.hash("key"), fields.position().first});
    } else if (op == "read" || op == "write") {
      read_request(fields, read_group(fields, op == "write"));
    } else {
      fields.reject("op", "read, write or change");
    }
  }

  void read_header(const Fields& fields) {
    const auto version = fields.number<std::uint32_t>("version");
    if (version < kFirstFileVersion || version > kFileVersion) {
      fields.reject("version", fmt::format("{} or {}; a later one needs a newer kvorum",
                                           kFirstFileVersion, kFileVersion));
    }
    if (fields.has("records")) {
      announced_ = fields.number<std::uint64_t>("records");
    }
    auto& coverage = history_.coverage;
    coverage.duration = Duration(fields.number("duration_ns", kMaxTime));
    coverage.sample = std::max<std::uint64_t>(fields.number<std::uint64_t>("sample"), 1);
    coverage.prefix = from_utf8(fields.text("prefix"));
    coverage.seen = fields.number<std::uint64_t>("seen");
    coverage.dropped = fields.number<std::uint64_t>("dropped");
    coverage.dropped_changes = fields.number<std::uint64_t>("dropped_changes");
    if (const auto object = fields.find("unchecked")) {
      const Fields reasons(*object, problem_);
      for (const auto& member : reasons.members()) {
        coverage.unchecked[from_utf8(member.first)] = reasons.number<std::uint64_t>(member.first);
      }
    }
    for (const auto& object : fields.list("gaps")) {
      const Fields gap(object, problem_);
      coverage.gaps.push_back(
          {NodeId(gap.number<NodeId::rep>("node")), Duration(gap.number("start_ns", kMaxTime)),
           Duration(gap.number("end_ns", kMaxTime)), from_utf8(gap.text("reason"))});
    }
    for (const auto& item : fields.list("notes")) {
      std::string_view note;
      if (item.get(note)) {
        fields.reject("notes", "an array of strings");
      }
      coverage.notes.push_back(from_utf8(note));
    }
    coverage.started_ms = fields.number("started_ms", kLatestStartMs);
    if (const auto object = fields.find("class_samples")) {
      const Fields samples(*object, problem_);
      coverage.class_samples.emplace();
      for (const auto which : kSampleClasses) {
        (*coverage.class_samples)[which] = samples.number<std::uint64_t>(kSampleClassNames[which]);
      }
    }
    for (const auto& object : fields.list("context_keys")) {
      history_.context_keys.insert(Fields(object, problem_).hash("key"));
    }
  }

  std::uint32_t read_partition(const Fields& fields, bool is_leaderless) {
    return history_.add_partition(
        {fields.hash("epoch"), PartitionId(fields.number<PartitionId::rep>("partition")),
         is_leaderless},
        is_leaderless ? fields.hash("lineage") : 0);
  }

  static Group read_group(const Fields& fields, bool is_write) {
    fields.require({"level"});
    const auto level = parse_level(fields.text("level"));
    if (!level) {
      fields.reject("level", "a consistency level");
    }
    Group group{from_utf8(fields.text("keyspace")), from_utf8(fields.text("prefix")), is_write,
                level.value_or(Level())};
    if (fields.has("quorum")) {
      fields.require({"replicas"});
    }
    group.replicas = fields.number("replicas", Keyspace::kMaxReplicas);
    group.quorum = fields.number("quorum", group.replicas);
    return group;
  }

  static std::pair<std::uint64_t, std::uint64_t> read_interval(const Fields& fields,
                                                               std::string_view name) {
    fields.require({name});
    const auto interval = fields.pair(name, kMaxTime);
    if (interval.first > interval.second) {
      fields.reject(name, "a start and an end that is not before it");
    }
    return interval;
  }

  void read_request(const Fields& fields, const Group& group) {
    fields.require({"node"});
    const auto [start, end] = read_interval(fields, "time_ns");
    const auto [start_event, end_event] = read_interval(fields, "events");
    const auto [start_slack, end_slack] = fields.pair("slack_us", UINT32_MAX);
    const auto [position, tiebreak] = fields.position();
    const auto key = fields.hash("key");
    if (start_slack + end_slack > (end - start) / 1000) {
      fields.reject("slack_us", "no more in total than the length of 'time_ns'");
    }
    if (group.is_leaderless() && key == 0) {
      fields.reject("key", "set in a leaderless request");
    }
    for (const auto& object : fields.list("dots")) {
      const Fields dot(object, problem_);
      history_.dots[static_cast<std::uint32_t>(history_.requests.size())].push_back(
          {dot.hash("replica"), dot.number<std::uint64_t>("counter")});
    }
    history_.requests.push_back({
        .start = Duration(start),
        .end = Duration(end),
        .start_event = start_event,
        .end_event = end_event,
        .session = fields.number<std::uint64_t>("session"),
        .key = key,
        .position = position,
        .tiebreak = group.is_write && !group.is_leaderless() ? tiebreak : 0,
        .partition = read_partition(fields, group.is_leaderless()),
        .recording = history_.recordings.add({NodeId(fields.number<NodeId::rep>("node")),
                                              fields.number<std::uint32_t>("recording")}),
        .group = history_.groups.add(group),
        .start_slack_us = static_cast<std::uint32_t>(start_slack),
        .end_slack_us = static_cast<std::uint32_t>(end_slack),
        .lifetime_ms = fields.has("lifetime_ms") ? fields.number<std::int32_t>("lifetime_ms") : -1,
        .has_several_keys = fields.flag("several_keys"),
        .is_miss = group.is_leaderless() && !group.is_write && fields.flag("miss"),
        .is_synced = fields.flag("synced"),
        .is_merged = group.is_leaderless() && fields.flag("merged"),
    });
  }

  const Source& source_;
  History history_;
  std::string problem_;
  bool has_header_ = false;
  std::optional<std::uint64_t> announced_;
};

Result<History> read_history(const Result<PaddedText>& text, const std::string& name) {
  if (!text) {
    return std::unexpected(text.error());
  }
  const Source source{text->view(), name};
  return FileReader(source).run();
}

}  // namespace

Result<History> load_history(const std::string& path) {
  return read_history(read_file(path), path);
}

Result<History> parse_history(std::string_view bytes, const std::string& name) {
  return read_history(padded(bytes, name), name);
}

}  // namespace kvorum::check::positions
