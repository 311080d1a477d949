// Pub/sub in transactions and scripts. Elsewhere these commands bypass the log
// (node/features/pubsub/).
#include "kv/base/subscribers.h"
#include "kv/commands/call.h"

namespace kvorum::kv {
namespace {

void publish_message(const CallStep& step, bool sharded) {
  if (auto* listener = step.table.listener()) {
    listener->on_publish(step.arg(0), step.arg(1), sharded);
  }
  const auto* subscribers = step.command.has(kUncounted) ? nullptr : step.scripts.subscribers;
  step.reply.integer(subscribers != nullptr ? subscribers->count(step.arg(0), sharded) : 0);
}

}  // namespace

namespace calls {

void publish(const CallStep& step) { publish_message(step, false); }
void spublish(const CallStep& step) { publish_message(step, true); }

void pubsub(const CallStep& step) {
  if (step.command.has(kUncounted) || step.scripts.subscribers == nullptr) {
    return refuse(step, "KV.ONCE stores replies, and that of PUBSUB differs between nodes");
  }
  step.scripts.subscribers->describe(key_args(step.command), step.reply);
}

}  // namespace calls
}  // namespace kvorum::kv
