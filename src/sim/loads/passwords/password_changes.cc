// Changes the password of `default`, while restarted nodes also edit their `requirepass`. A link
// needs a password that both ends accept, so a node that is locked out keeps the run from
// converging. In the end, every peer port must accept the same single password.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <vector>

#include "sim/engine/load.h"

namespace kvorum::sim {
namespace {

class PasswordChanges final : public Load {
 public:
  explicit PasswordChanges(World& world) : Load(world, "passwords") {}

  void start() override {
    if (options_.password_ms > 0) {
      repeat(std::chrono::milliseconds(options_.password_ms), [this] { change(); });
    }
  }

  std::string unfinished() const override {
    std::set<Bytes> accepted;
    for (const auto& [id, server] : cluster_.servers()) {
      if (server->running() && has_node(cluster_.members().in_state(MemberState::kActive), id)) {
        const auto passwords = server->node().peer_passwords();
        accepted.insert(passwords.begin(), passwords.end());
      }
    }
    return accepted.size() <= 1 || options_.password_ms == 0
               ? std::string()
               : fmt::format("the peer ports accept {} passwords", accepted.size());
  }

 private:
  void change() {
    const auto hash = "#" + simulated_password(random_.below(kSimulatedPasswords));
    caller_.call({caller_.any_node(random_)}, {"ACL", "SETUSER", "default", "resetpass", hash},
                 [this](const wire::Reply& reply) {
                   if (!reply.is_error()) {
                     ++counts_["password changes"];
                   } else if (reply.text.find("the change is committed") != std::string::npos) {
                     ++counts_["password changes with a node down"];
                   }
                 });
  }
};

}  // namespace

// Clients of the Cluster port would have to log in, so these runs have none.
Options draw_passwords_run(std::uint64_t seed) {
  Draw draw(chance_of(seed, "passwords run"));
  constexpr std::array kRuns = {draw_merge_run, draw_forwarded_run};
  auto options = kRuns.at(seed % kRuns.size())(seed);
  options.cluster_clients = options.scan_clients = 0;
  options.password_ms = draw.of({300, 1'500});
  return options;
}

const LoadType kPasswordChanges = {.create = create_load<PasswordChanges>};

}  // namespace kvorum::sim
