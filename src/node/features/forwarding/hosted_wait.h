// The host's side of a blocking call whose origin confirms each pop (docs/internals/forwarding.md,
// Blocking commands).
#pragma once

#include <functional>
#include <optional>
#include <utility>

#include "node/base/runtime.h"
#include "node/base/session/session.h"
#include "node/features/forwarding/messages.h"

namespace kvorum::node {

class HostedWait final : public WaitOrigin {
 public:
  using Send = std::function<void(const ReplyHead& head, Bytes body)>;

  HostedWait(Runtime& runtime, const Session& lane, Send send)
      : runtime_(runtime), lane_(lane), send_(std::move(send)) {}

  // For each call of the lane. A call that `was_held` is too old to count as a confirmation.
  void begin(const CallHead& call, bool was_held);
  // Whether the lane's last call has CallHead::kWaits.
  bool is_active() const { return state_.is_active; }
  // Returns whether the record is a confirmation.
  bool on_record(const CallHead& head);
  // These two run every 100 ms. The second returns whether the call should go back to its origin.
  void check_origin(Instant heard_at);
  bool check_leader(bool has_leader);

  // WaitOrigin
  bool take_confirmation() override { return std::exchange(state_.is_confirmed, false); }
  bool is_silent() const override { return state_.is_silent; }
  bool is_resumed() const override { return state_.is_resumed; }
  void on_unused_confirmation() override;
  void on_blocked(const Command& command) override;
  void ask() override;

 private:
  struct State {
    bool is_active = false;
    bool is_resumed = false;
    bool is_confirmed = false;
    bool is_asked = false;
    bool is_reported = false;  // as blocked, since the last grant
    bool is_silent = false;
    std::optional<Instant> leaderless_since = {};
  };

  Runtime& runtime_;
  const Session& lane_;
  Send send_;
  State state_;
};

}  // namespace kvorum::node
