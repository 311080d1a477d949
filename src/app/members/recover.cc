// kvorum recover (node/control/members/recovery.h has the nodes' part)
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <thread>

#include "app/common/address_flags.h"
#include "app/common/admin/admin.h"
#include "app/common/config/password.h"
#include "app/common/draw.h"
#include "app/common/host/data_directory.h"
#include "app/common/local_cluster/cluster_run.h"
#include "app/common/shell/shell_line.h"
#include "app/common/verbs.h"
#include "app/members/recovery_report.h"
#include "base/shown_text.h"
#include "client/connection.h"
#include "client/error_reply.h"
#include "model/error_markers.h"
#include "node/base/auth/password_reset.h"
#include "node/base/cluster/forming.h"

namespace kvorum::app {
namespace {

using Surveys = std::vector<node::Survey>;

constexpr Duration kSurveyInterval = 100ms;
constexpr Duration kLinkTimeout = 2s;  // nodes redial at least once a second
constexpr Duration kElectionTimeout = 30s;
constexpr Duration kLeaseTimeout = 250ms;  // raft::kLeasePromise

struct RecoverFlags {
  ClusterAddress address;
  bool yes = false;
  bool empty_lost = false;
  bool salvage = false;
  bool reset_password = false;
};

Result<Surveys> run_step(Admin& admin, std::vector<std::string> args) {
  args.insert(args.begin(), "KV.RECOVER");
  return admin.call(args).and_then([](const wire::Reply& reply) -> Result<Surveys> {
    Surveys surveys;
    for (const auto& element : reply.elements) {
      auto survey = node::Survey::decode(element.text);
      if (!survey) {
        return fail(ErrorCode::kProtocol, "a node runs another release; install the same on all");
      }
      surveys.push_back(std::move(*survey));
    }
    return surveys.empty() ? fail(ErrorCode::kProtocol, "no node answered")
                           : Result<Surveys>(surveys);
  });
}

bool is_serving(const Surveys& surveys) {
  return std::ranges::all_of(surveys, [](const node::Survey& survey) {
    return std::ranges::all_of(survey.groups,
                               [](const auto& one) { return one.second.has_leader; });
  });
}

Result<void> check_links(const Surveys& surveys, const node::RecoveryPlan& plan) {
  for (const auto& survey : surveys) {
    for (const auto node : survey.links) {
      if (!has_node(plan.survivors, node)) {
        return fail(
            ErrorCode::kGeneric,
            "node {} is not lost: node {} is in contact with it. Repair the network between "
            "the nodes",
            node.value(), survey.node.value());
      }
    }
    if (survey.links.size() + 1 < plan.survivors.size()) {
      return fail(ErrorCode::kGeneric, "node {} is not in contact with all of {}",
                  survey.node.value(), node::name_nodes(plan.survivors));
    }
  }
  return {};
}

// An interrupted PREPARE leaves survivors with different bootstrap ids, and they refuse new links.
// A lost node that has returned looks the same, so the operator must decide.
Result<void> check_bootstrap_id(Admin& admin, Admin& other) {
  const auto ours = admin.members();
  const auto theirs = other.members();
  if (!ours || !theirs || !ours->formation || !theirs->formation ||
      ours->formation == theirs->formation) {
    return {};
  }
  std::vector<NodeId> linked;
  for (const auto& member : theirs->members) {
    if (member.up) {
      linked.push_back(member.id);
    }
  }
  return fail(
      ErrorCode::kGeneric,
      "node {0} is not lost: it answers at {1}, but has another bootstrap id than node {2}. "
      "If an interrupted recovery listed both as surviving, send `KV.RECOVER PREPARE "
      "{3:016x} {4}` to node {0}, and run this command again. Otherwise stop the node that "
      "was lost for good",
      theirs->node.value(), printable(to_string(other.endpoint())), ours->node.value(),
      ours->formation.value(), join_nodes(linked));
}

// A node that waits with an empty directory is lost too, and joins after the recovery. Only such a
// node replies LOADING to KV.READY. It may have another password, so this does not log in.
bool is_waiting_node(const client::Endpoint& endpoint) {
  auto connection = client::Connection::open(endpoint, client::find_trust(), kLinkTimeout);
  if (!connection || !connection->send("*1\r\n$8\r\nKV.READY\r\n", kLinkTimeout)) {
    return false;
  }
  const auto reply = connection->receive(kLinkTimeout);
  return reply && client::has_error_code(*reply, ErrorCode::kLoading);
}

bool is_lost(Admin& node) {
  const auto ready = node.call({"KV.READY"});
  return !ready && (ready.error().code == ErrorCode::kIo || is_waiting_node(node.endpoint()));
}

// One that answers from here may be on the other side of a network partition.
Result<void> check_silent(Admin& admin, const MemberList& list, const std::vector<NodeId>& lost) {
  for (const auto& member : list.members) {
    if (!has_node(lost, member.id) || member.state == MemberState::kLost) {
      continue;
    }
    const auto& address = member.address;
    Admin node(client::Options{{{address.host, address.client_port}}, kLinkTimeout, kLinkTimeout});
    if (!is_lost(node)) {
      if (auto same = check_bootstrap_id(admin, node); !same) {
        return same;
      }
      return fail(ErrorCode::kGeneric,
                  "node {} is not lost: it answers at {}. Repair the network between the nodes, or "
                  "stop it for good",
                  member.id.value(), address.client_text());
    }
  }
  return {};
}

// Links to a machine that has lost power seem to be up for some seconds.
Result<Surveys> settled_survey(Admin& admin) {
  const auto deadline = std::chrono::steady_clock::now() + kDetectionTimeout;
  for (;; std::this_thread::sleep_for(kSurveyInterval)) {
    auto surveys = run_step(admin, {"SURVEY"});
    if ((surveys && check_links(*surveys, node::RecoveryPlan::of(*surveys))) ||
        std::chrono::steady_clock::now() >= deadline) {
      return surveys;
    }
  }
}

Result<Surveys> survey_for_recovery(Admin& admin) {
  return settled_survey(admin).and_then([&admin](const Surveys& surveys) -> Result<Surveys> {
    const auto plan = node::RecoveryPlan::of(surveys);
    const auto list = node::newest_table(surveys).members;
    const auto voters = list.voters();
    const auto survives = [&plan](NodeId node) { return has_node(plan.survivors, node); };
    if (plan.heirs.empty() && !node::has_interrupted_recovery(surveys) &&
        2 * std::ranges::count_if(voters, survives) > std::ssize(voters)) {
      return fail(ErrorCode::kGeneric,
                  "the cluster has a majority, so there is nothing to recover. `kvorum members "
                  "remove` removes a node that is lost");
    }
    return check_links(surveys, plan)
        .and_then([&] { return check_silent(admin, list, plan.lost); })
        .transform([&] { return surveys; });
  });
}

// The member list that the survivors have stored, or nothing if the recovery must run again.
using RunResult = Result<std::optional<MemberList>>;

RunResult await_leaders(Admin& admin, Formation id, const node::ReplicaChoice& choice,
                        const Surveys& planned) {
  const auto deadline = std::chrono::steady_clock::now() + kElectionTimeout;
  for (; std::chrono::steady_clock::now() < deadline;
       std::this_thread::sleep_for(kSurveyInterval)) {
    const auto surveys = run_step(admin, {"SURVEY"});
    const auto knows = [id](const node::Survey& one) { return one.table.members.recovery == id; };
    if (!surveys || !std::ranges::all_of(*surveys, knows)) {
      continue;
    }
    if (node::needs_another_run(planned, *surveys)) {
      return std::nullopt;
    }
    if (is_serving(*surveys) && choice.is_enforced(*surveys)) {
      return node::newest_table(*surveys).members;
    }
  }
  return fail(ErrorCode::kGeneric, "not all partitions have a leader and sound data");
}

// The node that the command named, unless it is still joining.
std::string join_target(Admin& admin, const MemberList& list) {
  const auto asked = admin.members();
  const auto active = list.in_state(MemberState::kActive);
  return active.empty() || (asked && has_node(active, asked->node))
             ? to_string(admin.endpoint())
             : printable(list.find(active.front())->address.client_text());
}

Result<void> check_consent(const Surveys& surveys, const node::ReplicaChoice& choice,
                           const RecoverFlags& flags) {
  if (choice.is_blocked()) {
    return fail(ErrorCode::kGeneric,
                "not every partition has a sound and complete replica. Start a node that has one, "
                "restore a backup, or {}; nothing was changed",
                flags.salvage ? "restart the quarantined node, whose repair has dropped entries "
                                "that --salvage needs"
                              : "accept the best replica with --salvage");
  }
  const auto emptied = node::RecoveryPlan::of(choice.without_discarded(surveys)).emptied;
  if (emptied.empty() || flags.empty_lost) {
    return {};
  }
  const bool can_salvage = std::ranges::any_of(
      choice.partitions, [](const auto& one) { return one.second.is_emptied(); });
  return fail(ErrorCode::kGeneric,
              "{} partition(s) have no sound and complete replica. Start one of their nodes, "
              "restore a backup, {}or add --empty-lost-partitions; nothing was changed",
              emptied.size(),
              can_salvage && !flags.salvage ? "keep what is left of them with --salvage, " : "");
}

// Returns the surveys once the discarded replicas are deleted on disk.
Result<Surveys> apply_choice(Admin& admin, const std::string& id,
                             const node::ReplicaChoice& choice) {
  auto surveys = run_step(admin, {"CHOOSE", id, choice.encode()});
  const auto deadline = std::chrono::steady_clock::now() + kElectionTimeout;
  for (; surveys && !choice.is_prepared(*surveys); surveys = run_step(admin, {"SURVEY"})) {
    if (std::chrono::steady_clock::now() >= deadline) {
      return fail(ErrorCode::kGeneric, "a replica could not be deleted");
    }
    std::this_thread::sleep_for(kSurveyInterval);
  }
  return surveys ? run_step(admin, {"PREPARE", id, join_nodes(choice.survivors)}) : surveys;
}

// Runs the steps that change the nodes, unless they would lose more than `shown` did.
RunResult run_recovery(Admin& admin, const Surveys& shown, bool salvage) {
  const auto agreed = node::ReplicaChoice::of(shown, salvage);
  const auto emptied = node::RecoveryPlan::of(agreed.without_discarded(shown)).emptied;
  const Formation formation(draw() | 1);
  const auto id = fmt::format("{:016x}", formation.value());
  node::ReplicaChoice choice;
  return run_step(admin, {"PREPARE", id, join_nodes(agreed.survivors)})
      .and_then([&](const Surveys& frozen) -> Result<Surveys> {
        choice = node::ReplicaChoice::of(frozen, salvage);
        if (!choice.is_within(agreed)) {
          return fail(ErrorCode::kGeneric, "more replicas are unusable than were listed");
        }
        if (choice.partitions.empty()) {
          return frozen;
        }
        return apply_choice(admin, id, choice);
      })
      .and_then([&](const Surveys& frozen) -> RunResult {
        const auto plan = node::RecoveryPlan::of(frozen);
        if (!std::ranges::includes(emptied, plan.emptied)) {
          return fail(ErrorCode::kGeneric, "more partitions are lost than were listed");
        }
        // A survivor takes over without votes, so all earlier leases must end first.
        std::this_thread::sleep_for(kLeaseTimeout);
        return run_step(admin, {"COMMIT", id, plan.encode()}).and_then([&](const Surveys&) {
          return await_leaders(admin, formation, choice, frozen);
        });
      });
}

RunResult recover_once(Admin& admin, const RecoverFlags& flags) {
  const auto shown = admin.members().and_then([&](const MemberTable&) {
    std::this_thread::sleep_for(kLinkTimeout);  // a survivor may have just been started
    return survey_for_recovery(admin);
  });
  if (!shown) {
    return std::unexpected(shown.error());
  }
  const auto plan = node::RecoveryPlan::of(*shown);
  const auto choice = node::ReplicaChoice::of(*shown, flags.salvage);
  fmt::print("{}", describe_recovery(*shown, choice));
  if (auto agreed = check_consent(*shown, choice, flags); !agreed) {
    return std::unexpected(std::move(agreed.error()));
  }
  if (!flags.yes && !confirm("\nRecover the cluster?")) {
    return fail(ErrorCode::kGeneric, "nothing was changed");
  }
  const auto checked = survey_for_recovery(admin);
  if (!checked || node::RecoveryPlan::of(*checked).survivors != plan.survivors) {
    return fail(ErrorCode::kGeneric, "{}; nothing was changed",
                checked ? "other nodes are up by now" : checked.error().detail);
  }
  const auto done = run_recovery(admin, *shown, flags.salvage);
  if (!done) {
    return fail(ErrorCode::kGeneric, "the recovery is incomplete: {}. Run it again",
                done.error().detail);
  }
  if (*done) {
    fmt::print("The cluster serves requests again, with {}.\n", node::name_nodes(plan.survivors));
  }
  return *done;
}

// Returns the new member list. The first run cancels all running splits, so two are enough.
Result<MemberList> recover(Admin& admin, const RecoverFlags& flags) {
  auto done = recover_once(admin, flags);
  if (done && !*done) {
    fmt::print("\nThe surviving log has completed a split. Recovering its new partitions.\n\n");
    done = recover_once(admin, flags);
    if (!done || !*done) {
      return fail(ErrorCode::kGeneric, "the new partitions of the split are not recovered yet: {}",
                  done ? "run this command again" : done.error().detail);
    }
  }
  return done.transform([](const auto& list) { return list.value_or(MemberList()); });
}

// The nodes that still have their data are the survivors.
Result<void> recover_local_cluster(const RecoverFlags& flags) {
  ClusterDir dir(flags.address.data);
  const auto config = dir.config();
  if (auto locked = config.and_then([&](const ClusterConfig&) { return dir.lock(false); });
      !locked) {
    return locked;
  }
  const NodeConfig* first = nullptr;
  for (const auto& node : config->nodes) {
    if (!is_data_directory(dir.data_path(node.id))) {
      continue;
    }
    if (const auto up = dir.find(node.id) ? Result<void>() : start_node(dir, node, {}); !up) {
      complain(kOk, "warning: " + up.error().detail);
    } else if (first == nullptr) {
      first = &node;
    }
  }
  if (first == nullptr) {
    return fail(ErrorCode::kGeneric, "no node in {} has usable data; restore a backup",
                dir.shown());
  }
  Admin admin(endpoint_of(*first));
  return recover(admin, flags)
      .and_then([&](const MemberList& list) {
        auto lost = list.in_state(MemberState::kLost);
        lost.insert(lost.end(), list.removed.begin(), list.removed.end());
        return dir.erase_nodes(lost);
      })
      .transform([&] {
        fmt::print("Add nodes with: {} cluster add{}\n", program_word(), data_flag(dir.shown()));
      });
}

// A node's own directory, or that of a stopped node of a local cluster.
Result<std::string> directory_to_reset(const std::string& data) {
  const ClusterDir dir(data);
  if (is_data_directory(data)) {
    return data;
  }
  if (!dir.has_config()) {
    return fail(ErrorCode::kConfig, "{} is not a data directory", data);
  }
  return dir.config().and_then([&](const ClusterConfig& config) -> Result<std::string> {
    for (const auto& node : config.nodes) {
      if (is_data_directory(dir.data_path(node.id)) && !dir.find(node.id)) {
        return dir.data_path(node.id);
      }
    }
    return fail(ErrorCode::kGeneric, "stop one node first: {} cluster kill {}{}", program_word(),
                config.nodes.front().id.value(), data_flag(data));
  });
}

Result<void> reset_password(const std::string& path) {
  struct stat status{};
  if (::stat(path.c_str(), &status) == 0 && status.st_uid != ::geteuid()) {
    return fail(ErrorCode::kGeneric,
                "{} belongs to another user, whose node could not use the files that this command "
                "creates: run it as that user",
                path);
  }
  std::string generated;
  return choose_password(generated).and_then([&](const std::string& hash) {
    return open_data_directory(path, ClusterConfig()).and_then([&](const auto& store) {
      store::Batch batch;
      batch.operations.push_back(node::put_password_reset(hash));
      batch.sync = true;
      return store->write({&batch}).transform([&] {
        fmt::print("New password of the user default: {}\n",
                   generated.empty() ? "the one in the environment" : generated);
        fmt::print("It takes effect when the node of {} next starts.\n", path);
      });
    });
  });
}

Result<void> run_recover(RecoverFlags& flags) {
  if (flags.reset_password) {
    return directory_to_reset(flags.address.data).and_then(reset_password);
  }
  if (!flags.address.data.empty()) {
    return is_data_directory(flags.address.data)
               ? fail(ErrorCode::kConfig,
                      "{} is the directory of one node. Start all surviving nodes, and name one "
                      "with -h and -p",
                      flags.address.data)
               : recover_local_cluster(flags);
  }
  if (auto resolved = resolve_address(flags.address); !resolved) {
    return resolved;
  }
  Admin admin(flags.address.endpoint);
  return recover(admin, flags).transform([&](const MemberList& list) {
    fmt::print("Add nodes with: kvorum server --join {} --data DIR\n", join_target(admin, list));
  });
}

}  // namespace

void add_recover_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<RecoverFlags>();
  auto* verb = app.add_subcommand(
      "recover", "Recover a cluster that has lost its majority, or reset its password");
  flags->address.config_selects_node = false;  // a recovery never selects its node by itself
  add_address_flags(verb, flags->address);
  auto* data = verb->get_option("--data")
                   ->description(
                       "The directory of a `kvorum cluster`, instead of -h and -p; for "
                       "--reset-password also that of a stopped node")
                   ->excludes("--host", "--port", "--url");
  auto* config = verb->get_option("--config");  // it has no effect beside --data
  data->remove_excludes(config);
  config->remove_excludes(data);
  auto* yes = verb->add_flag("--yes", flags->yes, "Do not ask for confirmation");
  verb->add_flag(
      "--empty-lost-partitions", flags->empty_lost,
      "Give up the data of placed partitions with no complete replica, or only a quarantined one");
  verb->add_flag(
      "--salvage", flags->salvage,
      "Continue from a damaged, incomplete or outdated replica if no better one survives");
  verb->add_flag("--reset-password", flags->reset_password,
                 "Give the user default all permissions and a new password: that of "
                 "KVORUM_PASSWORD, or a random one")
      ->needs(data)
      ->excludes(yes);
  verb->callback([flags, &exit_code] {
    const auto done = run_recover(*flags);
    exit_code = done ? kOk : report(done.error());
  });
}

}  // namespace kvorum::app
