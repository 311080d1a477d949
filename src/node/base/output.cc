#include "node/base/output.h"

namespace kvorum::node {

void Output::clear() {
  disk.clear();
  fetches.clear();
  checkpoints.clear();
  transfers.clear();
  messages.clear();
  forwards.clear();
  leaderless.clear();
  queries.clear();
  answers.clear();
  greet_again = false;
  parted.clear();
  peers.reset();
  peer_passwords_changed = false;
  probes.clear();
  removed = false;
  fault_rules.reset();
  fault_calls.clear();
  log.clear();
  wake_at = Instant::max();
  fatal.clear();
}

}  // namespace kvorum::node
