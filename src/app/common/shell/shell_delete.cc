#include "app/common/shell/shell_delete.h"

#include <fmt/format.h>

#include <span>

#include "app/common/shell/shell_clocks.h"
#include "dynamo/records/version.h"

namespace kvorum::app {
namespace {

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
    versions.merge(parse_vector_clock(row[4]));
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
  if (search->is_error()) {  // a user who may not search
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
