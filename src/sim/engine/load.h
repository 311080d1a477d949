// A part of a run: clients, their checks, or a drill. Every load of sim/registry.def is in every
// run, and does nothing unless its options enable it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "sim/engine/chance.h"
#include "sim/engine/client_loop.h"
#include "sim/engine/draw.h"
#include "sim/engine/world.h"
#include "sim/sim.h"

namespace kvorum::sim {

struct BackupFile;

class Load {
 public:
  // `purpose` seeds `random_`. Without a `caller`, the load uses the shared one.
  explicit Load(World& world, std::string_view purpose = "", Caller* caller = nullptr)
      : world_(world),
        cluster_(world.cluster()),
        options_(cluster_.options()),
        caller_(caller != nullptr ? *caller : world.caller()),
        random_(chance_of(options_.seed, purpose)) {}
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;
  virtual ~Load() = default;

  // The phases of a run, in order. Those marked with * may run the simulation.
  virtual void prepare() {}  // * before the faults
  virtual void start() {}
  virtual void run_early() {}  // * when the faults have begun
  // False while it has a limited number of requests to complete. Faults end once all are idle.
  virtual bool idle() const { return true; }
  virtual void run_late() {}  // * just before the faults end
  virtual void on_faults_end() {}
  virtual void stop() { stopping_ = true; }  // open requests continue
  virtual void settle() {}                   // * when all have stopped
  // What it still waits for; empty if nothing. The run fails if that never comes.
  virtual std::string unfinished() const { return {}; }
  virtual void check() {}         // * at rest
  virtual void read_finally() {}  // the run waits until it is idle again
  virtual void check_last() {}    // * in reverse order, for checks that change the data
  virtual void drill() {}         // * for checks that cause faults or delete the data
  virtual void report(Outcome&) {}
  const std::map<std::string, std::uint64_t>& counts() const { return counts_; }

  virtual void on_start(const Server&) {}
  virtual void on_iteration(const Server&) {}
  virtual void on_retired(const Server&) {}
  // A data client got this error. One that gets no reply reports -UNKNOWN.
  virtual void on_client_error(const std::string&) {}
  virtual bool allows_disk_loss() const { return true; }
  virtual bool allows_disaster() const { return true; }
  // Before a majority is destroyed, after that, and after the recovery.
  virtual void on_disaster() {}
  virtual void on_majority_lost() {}
  virtual void on_recovered() {}
  // * Checks its data in a second cluster, which was restored from the backup.
  virtual void check_restored(Caller& /*restored*/, const BackupFile&) {}

 protected:
  // Takes the step at random times, `mean` apart on average, until the load stops.
  void repeat(Duration mean, const std::function<void()>& step) {
    cluster_.events().after(draw_exponential(random_, mean), [=, this] {
      if (!stopping_) {
        step();
        repeat(mean, step);
      }
    });
  }

  World& world_;
  Cluster& cluster_;
  const Options& options_;
  Caller& caller_;
  Prng random_;
  std::map<std::string, std::uint64_t> counts_;  // for the summary
  bool stopping_ = false;
};

// Each of these steps runs for all loads before the next one begins.
struct LoadType {
  // Generate the options of a default seed; first those that other loads' draws depend on.
  void (*draw_first)(Options&) = nullptr;
  void (*draw)(Options&) = nullptr;
  // Resolve conflicts: an enabled load changes what it needs, and then each turns off what cannot
  // be checked in the resulting run.
  void (*require)(Options&) = nullptr;
  void (*exclude)(Options&) = nullptr;
  std::unique_ptr<Load> (*create)(World&) = nullptr;
};

template <class T>
std::unique_ptr<Load> create_load(World& world) {
  return std::make_unique<T>(world);
}

#define KVORUM_SIM_LOAD(type) extern const LoadType type;
#include "sim/registry.def"

inline constexpr const LoadType* kLoadTypes[] = {
#define KVORUM_SIM_LOAD(type) &(type),
#include "sim/registry.def"
};

}  // namespace kvorum::sim
