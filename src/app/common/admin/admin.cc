#include "app/common/admin/admin.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <iostream>
#include <thread>

#include "app/common/local_cluster/cluster_run.h"
#include "app/common/verbs.h"
#include "base/parse.h"
#include "base/words.h"
#include "client/endpoint.h"
#include "client/error_reply.h"
#include "model/error_markers.h"
#include "text/units.h"

namespace kvorum::app {
namespace {

constexpr Duration kPollInterval = 100ms;
constexpr Duration kWaitReportInterval = 1s;
constexpr Duration kSilenceTimeout = 30s;
constexpr std::array<ByteView, 4> kTransientErrors = {"BUSY", "NOLEADER", "UNKNOWN", "LOADING"};

NodeId node_field(const wire::Reply& map, ByteView name) {
  return NodeId(static_cast<NodeId::rep>(field_of(map, name).integer));
}

std::uint16_t port_field(const wire::Reply& map, ByteView name) {
  return static_cast<std::uint16_t>(field_of(map, name).integer);
}

Error error_of_reply(const wire::Reply& reply) {
  if (client::is_unknown_command(reply)) {
    return {ErrorCode::kGeneric, "this is not the data port of kvorum 0.9.0 or later"};
  }
  if (client::has_error_code(reply, ErrorCode::kNoAuth)) {
    return {ErrorCode::kNoAuth, client::explain_error(reply)};
  }
  ByteView detail = reply.text;
  const auto code = take_until(detail, ' ');
  return {std::ranges::contains(kTransientErrors, code)
              ? ErrorCode::kBusy
              : client::error_code_among(reply, {ErrorCode::kNoPerm, ErrorCode::kRefused}),
          std::string(detail)};
}

std::string progress_text(const MemberTable& table) {
  // Zones can keep a node a learner, even in a small cluster.
  const bool all_vote = table.members.size() <= kMaxVoters && !table.has_zones();
  std::string text;
  for (const auto& member : table.members) {
    if (member.state != MemberState::kActive) {
      text += fmt::format("node {} is {}{}; ", member.id.value(), to_string(member.state),
                          member.up || member.state == MemberState::kLost ? "" : " and down");
    } else if (member.role != "voter" && all_vote) {
      text += fmt::format("node {} has no vote yet; ", member.id.value());
    }
  }
  for (const auto& move : table.moves) {
    const auto awaited = split_nodes(move.waiting_for).value_or(std::vector<NodeId>());
    const auto* first = awaited.empty() ? nullptr : table.find(awaited.front());
    text +=
        fmt::format("keyspace '{}': {}{}{}; ", move.keyspace, move.phase,
                    move.total == 0 ? "" : fmt::format(" {}/{}", move.done, move.total),
                    first == nullptr || first->up || !move.obstacle.empty()
                        ? move.details()
                        : fmt::format(", waiting for node {}, which is down", first->id.value()));
  }
  for (const auto& split : table.splits) {
    text += fmt::format("keyspace '{}': split, phase {}, {}/{} replicas ready; ", split.keyspace,
                        split.phase, split.ready_replicas, split.replicas);
  }
  return text.empty() ? "the voters are changing" : text.substr(0, text.size() - 2);
}

}  // namespace

std::vector<client::Endpoint> MemberTable::Row::endpoints() const {
  const client::Endpoint own{address.host, address.client_port};
  return announced ? std::vector{*announced, own} : std::vector{own};
}

std::string MemberTable::Move::details() const {
  const auto size = [](std::int64_t bytes) { return size_text(static_cast<std::uint64_t>(bytes)); };
  return (total_bytes == 0
              ? ""
              : fmt::format(", {} of {} in place", size(done_bytes), size(total_bytes))) +
         (obstacle.empty() ? "" : ", " + obstacle);
}

const MemberTable::Row* MemberTable::find(NodeId id) const {
  const auto found = std::ranges::find(members, id, &Row::id);
  return found == members.end() ? nullptr : &*found;
}

bool MemberTable::has_zones() const {
  return !std::ranges::all_of(members, std::ranges::empty, &Row::zone);
}

Result<wire::Reply> Admin::call(const std::vector<std::string>& args) {
  auto reply =
      client_.call(std::vector<ByteView>(args.begin(), args.end()), client::Repeat::kHarmless);
  if (!reply) {
    const auto& cause = reply.error();
    return fail(cause.code == ErrorCode::kLoginRefused ? cause.code : ErrorCode::kIo, "{}",
                cause.detail);
  }
  return reply->is_error() ? std::unexpected(error_of_reply(*reply)) : reply;
}

MemberTable parse_member_table(const wire::Reply& reply) {
  MemberTable table;
  table.node = node_field(reply, "node");
  table.formation =
      Formation(parse_number<std::uint64_t>(field_of(reply, "bootstrap-id").text, 16).value_or(0));
  table.settled = field_of(reply, "settled").integer != 0;
  table.version = field_of(reply, "version").integer;
  table.next_id = node_field(reply, "next-id");
  for (const auto& row : field_of(reply, "members").elements) {
    table.members.push_back(
        {node_field(row, "id"),
         {field_of(row, "host").text, port_field(row, "port"), port_field(row, "peer-port")},
         parse_member_state(field_of(row, "state").text).value_or(MemberState::kJoining),
         field_of(row, "role").text,
         field_of(row, "link").text == "up"});
    table.members.back().zone = field_of(row, "zone").text;
    table.members.back().away = field_of(row, "away").integer != 0;
    if (auto announced = parse_endpoint(field_of(row, "announced").text, 0, "announced")) {
      table.members.back().announced = std::move(*announced);
    }
  }
  for (const auto& note : field_of(reply, "healing").elements) {
    table.healing.push_back(note.text);
  }
  for (const auto& row : field_of(reply, "rebalancing").elements) {
    table.moves.push_back({field_of(row, "keyspace").text, field_of(row, "phase").text,
                           field_of(row, "done").integer, field_of(row, "total").integer,
                           field_of(row, "waiting-for").text, field_of(row, "done-bytes").integer,
                           field_of(row, "total-bytes").integer, field_of(row, "obstacle").text});
  }
  for (const auto& row : field_of(reply, "splits").elements) {
    table.splits.push_back({field_of(row, "keyspace").text, field_of(row, "split").text,
                            field_of(row, "split-partitions").integer,
                            field_of(row, "split-replicas").integer,
                            field_of(row, "split-replicas-ready").integer});
  }
  return table;
}

Result<MemberTable> Admin::members() {
  auto table = call({"KV.MEMBERS", "LIST"}).transform(parse_member_table);
  if (table) {
    for (const auto& split : table->splits) {
      seen_splits_[split.keyspace] = split.partitions;
    }
  }
  return table;
}

Result<void> Admin::check_splits() {
  for (const auto& [name, partitions] : seen_splits_) {
    const auto keyspace = call({"KV.KEYSPACE", "DESCRIBE", name});
    if (!keyspace) {
      return fail(ErrorCode::kGeneric, "cannot tell whether keyspace '{}' was split: {}", name,
                  keyspace.error().detail);
    }
    if (field_of(*keyspace, "partitions").integer < partitions) {
      const auto& reason = field_of(*keyspace, "split-reason").text;
      return fail(ErrorCode::kGeneric, "the split of keyspace '{}' was cancelled{}", name,
                  reason.empty() ? "" : ": " + printable(reason));
    }
  }
  return {};
}

Result<MemberTable> Admin::wait_until_settled(NodeId node, bool gone) {
  auto heard = std::chrono::steady_clock::now();
  auto shown_at = heard;
  std::string shown;
  const auto began = heard;
  std::int64_t removed_in = 0;  // the newest version of the list that showed the removal
  for (;; std::this_thread::sleep_for(kPollInterval)) {
    auto table = members();
    if (held_signal(Duration(0)) != 0) {
      return fail(ErrorCode::kGeneric, "interrupted; the change continues");
    }
    if (!table) {
      if (std::chrono::steady_clock::now() - heard > kSilenceTimeout ||
          table.error().code == ErrorCode::kNoAuth ||
          table.error().code == ErrorCode::kLoginRefused) {
        return table;
      }
      continue;
    }
    heard = std::chrono::steady_clock::now();
    if (table->settled && (!node || (table->find(node) == nullptr) == gone)) {
      return table;
    }
    // A member that lags behind may not have heard of the removal yet.
    if (const auto* row = table->find(node); row == nullptr || row->state != MemberState::kActive) {
      removed_in = std::max(removed_in, table->version);
    } else if (gone && table->version > removed_in &&
               (removed_in > 0 || heard - began > kAppearanceTimeout)) {
      return fail(ErrorCode::kGeneric, "the removal of node {} was cancelled", node.value());
    }
    if (node && !gone && table->find(node) == nullptr && node < table->next_id) {
      return fail(ErrorCode::kGeneric, "node {} was removed", node.value());
    }
    for (const auto& member : table->members) {
      client_.add(member.endpoints());
    }
    if (auto text = progress_text(*table);
        text != shown && heard - shown_at >= kWaitReportInterval) {
      fmt::print(stderr, "waiting: {}\n", printable(text));
      shown = std::move(text);
      shown_at = heard;
    }
  }
}

Result<void> Admin::remove(NodeId node, bool force, bool ignore_zones) {
  std::vector<std::string> args{"KV.MEMBERS", "REMOVE", std::to_string(node.value())};
  auto removed = call(args);
  // Only when it is needed, so that the warning is true.
  if (ignore_zones && !removed && removed.error().code == ErrorCode::kRefused) {
    args.emplace_back("IGNOREZONES");
    removed = call(args);
    if (removed) {
      complain(kOk, "warning: after this removal, the loss of one zone can cost a majority");
    }
  }
  if (!removed && removed.error().code == ErrorCode::kRefused &&
      removed.error().detail.find(kNeedsForceMarker) != std::string::npos) {
    const auto warning = fmt::format("node {} is down. {}", node.value(), kNeedsForceMarker);
    if (force) {
      complain(kOk, "warning: " + warning);
    } else if (::isatty(STDIN_FILENO) == 0 || !confirm(warning + ". Remove it?")) {
      return fail(ErrorCode::kGeneric, "{}. Start it first, or add --force", warning);
    }
    force = true;
  }
  if (force && (removed || removed.error().code == ErrorCode::kRefused)) {
    args.emplace_back("FORCE");
    removed = call(args);
  }
  return removed.transform([](const wire::Reply&) {});
}

bool confirm(const std::string& question) {
  fmt::print("{} Type yes to continue: ", question);
  std::fflush(stdout);
  std::string answer;
  std::cin >> answer;
  if (::isatty(STDIN_FILENO) == 0) {
    fmt::print("\n");
  }
  return answer == "yes";
}

int report(const Error& error) {
  return complain(error.code == ErrorCode::kConfig ? kBadInput : kFailed, error.detail);
}

}  // namespace kvorum::app
