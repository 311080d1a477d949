// The writes of queue libraries that only their content tells from others
// (node/features/admission/workers.h). Anything that is not recognized follows the general rules.
#pragma once

#include <cstddef>
#include <optional>

#include "base/bytes.h"

namespace kvorum::kv {

// Whether it is the message with which Celery or Sidekiq stores a failed job for another attempt.
// The command is that of a producer, but the job exists nowhere else.
inline bool is_retried_job(ByteView message) {
  const auto has = [message](ByteView name, ByteView value = {}) {
    Bytes field(1, '"');
    field.append(name).append(1, '"').append(1, ':').append(value);
    return message.find(field) != ByteView::npos;
  };
  return message.starts_with('{') &&
         ((has("delivery_tag") && has("root_id") && has("retries", " ") && !has("retries", " 0")) ||
          (has("jid") && has("retry_count") && has("failed_at")));
}

// Celery adds to this set before the first push of a connection, also before a retry.
inline bool declares_queue(ByteView key) { return key.find("_kombu.binding.") != ByteView::npos; }

// The scripts with which BullMQ and Bull end a job also take the next one, if an argument is 1.
// Returns its index, from 0.
inline std::optional<std::size_t> next_job_argument(ByteView script) {
  constexpr ByteView kComment = "-- Try to get next job to avoid an extra roundtrip";
  constexpr ByteView kTest = "if (ARGV[";
  constexpr std::size_t kMaxDistance = 200;
  const auto comment = script.find(kComment);
  const auto code = comment != ByteView::npos ? script.substr(comment, kMaxDistance) : ByteView();
  const auto test = code.find(kTest);
  const auto rest = test != ByteView::npos ? code.substr(test + kTest.size()) : ByteView();
  if (rest.empty() || rest[0] < '1' || rest[0] > '9' ||
      !rest.substr(1).starts_with(R"(] == "1"))")) {
    return std::nullopt;
  }
  return static_cast<std::size_t>(rest[0] - '1');
}

}  // namespace kvorum::kv
