#include "sim/loads/scope/script_text_load.h"

#include <fmt/format.h>

#include "base/sha1.h"
#include "sim/engine/errors.h"

namespace kvorum::sim {
namespace {

constexpr Duration kScriptCallPause = 30ms;  // mean
constexpr int kCallsPerScript = 8;
constexpr std::int64_t kMaxSentScripts = 500;  // so that no cache evicts one

std::string numbered_script(std::int64_t number) { return fmt::format("return {}", number); }

}  // namespace

void ScriptTextLoad::start() {
  if (options_.catalog_clients > 0 || options_.lose_majority_ms > 0) {
    return;  // SCRIPT FLUSH and recoveries remove scripts
  }
  for (std::int64_t i = 0; i < options_.scope_clients; ++i) {
    pause(clients_.emplace_back());
  }
}

void ScriptTextLoad::report(Outcome& outcome) {
  if (!clients_.empty()) {
    outcome.counts["calls by SHA-1"] += calls_;
    outcome.counts["calls by SHA-1 after a lost one"] += calls_after_loss_;
  }
}

std::string ScriptTextLoad::any_key() { return fmt::format("key{}", random_.below(16)); }

bool ScriptTextLoad::is_finished() const { return stopping_ || scripts_ >= kMaxSentScripts; }

void ScriptTextLoad::step(Client& client) {
  caller_.is_open(client.conn) && client.calls_left > 0 ? call(client) : send_text(client);
}

void ScriptTextLoad::pause(Client& client) {
  clients_.wait(client, 1ms + draw_exponential(random_, kScriptCallPause));
}

// ScopeLoad creates the keyspace.
void ScriptTextLoad::send_text(Client& client) {
  client = {.node = caller_.any_node(random_)};
  const auto on_selected = [this, &client](const Caller::Args&, const wire::Reply& selected) {
    if (selected.is_error()) {
      return pause(client);
    }
    client.script = ++scripts_;
    caller_.send(client.conn, {"EVAL", numbered_script(client.script), "1", any_key()}, 1s,
                 [this, &client](const wire::Reply& reply) {
                   client.calls_left = reply.is_error() ? 0 : kCallsPerScript;
                   pause(client);
                 });
  };
  clients_.connect(client, {Caller::Args{"SELECT", kScopedKeyspace}}, 1s, on_selected);
}

void ScriptTextLoad::call(Client& client) {
  --client.calls_left;
  const Caller::Args args{random_.chance(1, 5) ? "EVALSHA_RO" : "EVALSHA",
                          sha1_hex(numbered_script(client.script)), "1", any_key()};
  caller_.send(client.conn, args, Caller::kNoTimeout, [this, &client](const wire::Reply& reply) {
    if (is_unavailable(reply) || is_script_timeout(reply.text)) {
      client.has_lost_call = true;
    } else if (reply.is_error() || reply.integer != client.script) {
      return cluster_.fail(
          Failure::kSafety, "EVALSHA finds the script of an earlier EVAL",
          fmt::format("node {} answered a call of script {} with {}", client.node.value(),
                      client.script,
                      reply.is_error() ? reply.text : std::to_string(reply.integer)));
    } else {
      ++calls_;
      calls_after_loss_ += client.has_lost_call ? 1 : 0;
    }
    pause(client);
  });
}

const LoadType kScriptTextLoad = {.create = create_load<ScriptTextLoad>};

}  // namespace kvorum::sim
