// Workloads that behave like an application, each with an invariant
// (docs/reference/scenario-files.md).
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "lab/applications/application_client.h"
#include "lab/applications/invariant.h"

namespace kvorum::lab {

enum class KeyUse : std::uint8_t {
  kShared,     // by default, all clients use one key
  kPerClient,  // by default, each client has its own key
  kOwned,      // the invariant holds only if each client has its own key
};

struct Application {
  std::string_view name;
  std::string_view invariant;  // as a sentence without its period
  KeyUse key_use = KeyUse::kShared;
  std::size_t min_keys = 1;
  std::size_t max_rounds = 1'000'000;
  bool moves = false;  // its clients change nodes
  // What its history satisfies with conflict=merge.
  check::ModelKind merge_model = check::ModelKind::kConvergence;
  // Adds the values that must exist before a client uses this key. May be null.
  void (*add_initial)(const std::string& key, std::map<std::string, std::string>& values) = nullptr;
  std::unique_ptr<ApplicationClient> (*make_client)(const ClientSetup& setup) = nullptr;
  InvariantResult (*check)(const RunRecord& record) = nullptr;
};

extern const Application kBankApplication;
extern const Application kCartApplication;
extern const Application kCounterApplication;
extern const Application kLimiterApplication;
extern const Application kLockApplication;
extern const Application kPostApplication;

// Null if there is no application of that name.
const Application* find_application(std::string_view name);
// Null if the scenario has no workload, or one of random requests.
const Application* application_of(const Scenario& scenario);

template <class Client>
std::unique_ptr<ApplicationClient> make_application_client(const ClientSetup& setup) {
  return std::make_unique<Client>(setup);
}

}  // namespace kvorum::lab
