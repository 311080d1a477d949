#include "app/cli/shell_delete.h"

#include <fmt/format.h>

#include <span>

#include "base/parse.h"
#include "dynamo/version.h"

namespace kvorum::app {
namespace {

// The reverse of to_string(): "n2:00000000000000ab:7".
std::optional<Dot> parse_dot(ByteView text) {
  const auto first = text.find(':');
  const auto last = text.rfind(':');
  if (!text.starts_with('n') || first == last) {
    return std::nullopt;
  }
  const auto node = parse_number<NodeId::rep>(text.substr(1, first - 1));
  const auto disk = parse_number<std::uint64_t>(text.substr(first + 1, last - first - 1), 16);
  const auto counter = parse_number<std::uint64_t>(text.substr(last + 1));
  if (!node || !disk || !counter) {
    return std::nullopt;
  }
  return Dot{{NodeId(*node), Incarnation(*disk)}, *counter};
}

// What the replicas report of one key.
struct ReplicaSurvey {
  std::size_t answers = 0;
  bool found = false;
  bool merges = false;  // conflict=merge
  dynamo::Context versions;

  // `row` is [value, version, deadline, "live" or "deleted", version vector]. With conflict=merge,
  // the record's type and entries follow.
  void add_row(std::span<const wire::Reply> row, WallMs now) {
    if (row.size() < 5) {
      return;
    }
    const auto deadline = row[2].integer;
    found = found || (row[3].text == "live" && (deadline < 0 || deadline > now.value()));
    merges = merges || row.size() > 5;
    for (const auto& entry : row[4].elements) {
      if (const auto dot = parse_dot(entry.text)) {
        versions.add(*dot);
      }
    }
  }
};

// Each element of `search` is [node, row, ...], or [node, why it has not answered].
ReplicaSurvey survey_of(const wire::Reply& search, WallMs now) {
  ReplicaSurvey survey;
  for (const auto& replica : search.elements) {
    const auto& cells = replica.elements;
    const bool answered = cells.size() != 2 || cells[1].type == wire::Reply::Type::kArray;
    survey.answers += answered ? 1 : 0;
    for (const auto& cell : cells) {
      survey.add_row(cell.elements, now);
    }
  }
  return survey;
}

}  // namespace

Result<wire::Reply> delete_on_all_replicas(const Plan& plan, WallMs now, const SendRequest& send) {
  auto search = send({"KV.SEARCH", plan.key, "VECTORS"});
  if (!search) {
    return search;
  }
  auto survey = survey_of(*search, now);
  auto command = plan.unchecked;
  if (search->is_error()) {  // an older server, or a user who may not search
    auto exists = send(plan.check);
    if (!exists || exists->is_error()) {
      return exists;
    }
    survey.found = exists->integer != 0;
  } else if (survey.merges) {
    // Such a keyspace accepts no context, but a read brings the versions to the coordinator.
    auto read = send({"KV.AT", fmt::format("r={}", survey.answers), "EXISTS", plan.key});
    if (!read) {
      return read;
    }
  } else if (!survey.versions.empty()) {
    command.insert(command.end() - 2, {"KV.CONTEXT", dynamo::to_text(survey.versions)});
  }
  auto reply = send(command);
  if (reply && !reply->is_error() && survey.found) {
    reply->integer = 1;
  }
  return reply;
}

}  // namespace kvorum::app
