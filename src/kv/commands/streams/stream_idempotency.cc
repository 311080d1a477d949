#include "kv/commands/streams/stream_idempotency.h"

#include "base/ascii.h"
#include "base/checksum.h"
#include "kv/base/number.h"

namespace kvorum::kv::streams {
namespace {

// Entries whose IDs are at least this are still recognized.
StreamId oldest_remembered(const CallStep& step, const IdempotencyLimits& limits) {
  const auto now =
      static_cast<std::uint64_t>(step.table.clock_offset().to_system(step.now).value());
  return {now - std::min(now, 1000 * limits.seconds), 0};
}

// The options of XCFGSET, applied to the current limits.
Result<IdempotencyLimits> parse_idempotency_limits(const CallStep& step, IdempotencyLimits limits) {
  constexpr std::int64_t kMaxSeconds = 86'400;
  constexpr std::int64_t kMaxMessages = 10'000;
  if (step.count() == 1) {
    return fail(ErrorCode::kGeneric, "At least one parameter must be specified");
  }
  bool has_duration = false;
  bool has_size = false;
  for (std::size_t i = 1; i < step.count(); i += 2) {
    const auto name = upper(step.arg(i));
    const bool is_duration = name == "IDMP-DURATION";
    if ((!is_duration && name != "IDMP-MAXSIZE") || i + 1 == step.count()) {
      return fail(ErrorCode::kSyntax);
    }
    if (std::exchange(is_duration ? has_duration : has_size, true)) {
      return fail(ErrorCode::kGeneric, "{} specified multiple times", name);
    }
    const auto value = parse_integer(step.arg(i + 1));
    if (!value) {
      return fail(ErrorCode::kNotInteger);
    }
    if (const auto most = is_duration ? kMaxSeconds : kMaxMessages; *value < 1 || *value > most) {
      return fail(ErrorCode::kGeneric, "{} must be between 1 and {} {}", name, most,
                  is_duration ? "seconds" : "entries");
    }
    (is_duration ? limits.seconds : limits.messages) = static_cast<std::uint64_t>(*value);
  }
  return limits;
}

}  // namespace

Result<void> parse_idempotency(const CallStep& step, std::size_t& i,
                               std::optional<IdempotencyOption>& option) {
  if (option) {
    return fail(ErrorCode::kGeneric, "syntax error, IDMP/IDMPAUTO specified multiple times");
  }
  const auto name = upper(step.arg(i));
  const auto producer = step.arg(++i);
  const auto message = name == "IDMP" ? step.arg(++i) : ByteView();
  if (producer.empty() || (name == "IDMP" && message.empty())) {
    return fail(ErrorCode::kGeneric, "syntax error, {} requires a non-empty {} ID", name,
                producer.empty() ? "producer" : "idempotent");
  }
  option = {producer, message};
  return {};
}

Bytes message_id(const IdempotencyOption& option, std::span<const ByteView> fields) {
  if (!option.message.empty()) {
    return Bytes(option.message);
  }
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < fields.size(); i += 2) {
    sum += checksum(pack_fields(fields.subspan(i, 2)));
  }
  return fmt::format("{:016x}", sum);
}

std::optional<StreamId> find_duplicate(const CallStep& step, const Stream& stream,
                                       MessageKey message) {
  const auto id = stream.find_message(message);
  return id && *id >= oldest_remembered(step, stream.idempotency_limits()) ? id : std::nullopt;
}

void remember_message(const CallStep& step, StreamEditor& stream, MessageKey message, StreamId id) {
  const auto limits = stream.idempotency_limits();
  stream.forget_messages_before(oldest_remembered(step, limits));
  stream.put_message(message, id, limits.messages);
}

}  // namespace kvorum::kv::streams

namespace kvorum::kv::calls {

void xcfgset(const CallStep& step) {
  using namespace streams;
  const auto stream = existing_stream(step, step.arg(0));
  if (refused(step, stream)) {
    return;
  }
  const auto current = stream->idempotency_limits();
  const auto limits = parse_idempotency_limits(step, current);
  if (refused(step, limits)) {
    return;
  }
  if (*limits != current) {
    Change(step, step.arg(0), Change::kGroups).reset_messages(*limits);
  }
  step.reply.status("OK");
}

void xidmprecord(const CallStep& step) {
  using namespace streams;
  const auto stream = existing_stream(step, step.arg(0));
  const auto id = parse_id(step.arg(3));
  if (refused(step, id) || refused(step, stream)) {
    return;
  }
  const MessageKey message{step.arg(1), step.arg(2)};
  if (message.producer.empty() || message.id.empty()) {
    return refuse(step, fmt::format("{} ID must be non-empty",
                                    message.producer.empty() ? "producer" : "idempotent"));
  }
  if (!stream->find(*id)) {
    return refuse(step, "No such message in stream");
  }
  if (find_duplicate(step, *stream, message).value_or(*id) != *id) {
    return refuse(step, "IID already exists for this producer with a different stream ID");
  }
  Change changed(step, step.arg(0), Change::kGroups);
  remember_message(step, changed, message, *id);
  step.reply.status("OK");
}

}  // namespace kvorum::kv::calls
