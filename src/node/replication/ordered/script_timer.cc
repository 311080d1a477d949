#include "node/replication/ordered/script_timer.h"

#include <fmt/format.h>

#include <algorithm>

#include "model/error_markers.h"
#include "model/keyspaces/limit_advice.h"

namespace kvorum::node {

void ScriptTimer::on_key_changed(Instant now) {
  changed_ = now;
  call_started_.reset();
  longest_call_ = Duration();
}

void ScriptTimer::set_in_call(bool in_call, Instant now) {
  longest_call_ = longest_call(now);
  call_started_ = in_call ? std::optional(now) : std::nullopt;
}

void ScriptTimer::set_in_script(bool in_script, Instant now) {
  earlier_scripts_ = script_time(now);
  script_started_ = in_script ? std::optional(now) : std::nullopt;
}

Duration ScriptTimer::script_time(Instant now) const {
  return earlier_scripts_ + (now - script_started_.value_or(now));
}

void ScriptTimer::reset_script_time(Instant now) {
  set_in_script(script_started_.has_value(), now);
  earlier_scripts_ = Duration();
}

Duration ScriptTimer::longest_call(Instant now) const {
  return std::max(longest_call_, now - call_started_.value_or(now));
}

Duration ScriptTimer::limit(const Options& options, Instant now) const {
  if (options.script_timeout) {
    return *options.script_timeout;
  }
  const auto base = options.default_script_timeout();
  return std::min(base + extension(now), std::max(options.script_total_timeout, base));
}

std::optional<Error> ScriptTimer::check(const Options& options, Instant now) const {
  const auto allowed = limit(options, now);
  if (now - started_ < allowed) {
    return std::nullopt;
  }
  const bool is_default = !options.script_timeout;
  const auto base = options.script_timeout.value_or(options.default_script_timeout());
  if (is_default && allowed < base + extension(now)) {
    return Error{ErrorCode::kGeneric,
                 fmt::format("the script ran for more than {} ms in total; nothing was done{}",
                             allowed / 1ms, raise_advice("script_total_timeout_ms"))};
  }
  return Error{
      ErrorCode::kGeneric,
      fmt::format("the script ran for more than {} ms{} {}; nothing was done{}", base / 1ms,
                  is_default && changed_ > started_ ? " without changing a key" : "",
                  kScriptTimeoutMarker, raise_advice("script_timeout_ms"))};
}

}  // namespace kvorum::node
