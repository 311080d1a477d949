#include "kv/commands/strings/string_match.h"

#include <utility>

#include "base/ascii.h"
#include "base/checksum.h"
#include "base/work.h"
#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/storage/string_value.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kStringDigestDigits = 16;

// A paged string is hashed in one buffer. Returns false after sending an error.
bool reserve_copy(const CallStep& step, const Row& row) {
  return !row.is_paged() ||
         reserve_memory(step.table, {.working = StringValue(step.table, &row).size()});
}

// Deletes the string at the first argument if it meets the condition.
void delete_if_matches(const CallStep& step, const Row& row, std::uint32_t flags,
                       ByteView expected) {
  if ((flags & kByDigest) != 0 && !reserve_copy(step, row)) {
    return;
  }
  const auto matches = string_matches(step.table, &row, flags, expected);
  if (!matches) {
    return step.reply.error(matches.error());
  }
  if (*matches) {
    erase(step, step.arg(0));
  }
  step.reply.integer(*matches ? 1 : 0);
}

}  // namespace

std::optional<std::uint32_t> parse_match_option(ByteView word) {
  constexpr std::pair<ByteView, std::uint32_t> kOptions[] = {
      {"IFEQ", kIfEqual},
      {"IFNE", kIfEqual | kNegated},
      {"IFDEQ", kIfEqual | kByDigest},
      {"IFDNE", kIfEqual | kByDigest | kNegated}};
  for (const auto& [name, flags] : kOptions) {
    if (same_word(word, name)) {
      return flags;
    }
  }
  return std::nullopt;
}

Bytes string_digest(ByteView value) {
  work::charge_bytes(value.size());
  return fmt::format("{:016x}", checksum(value));
}

Result<bool> string_matches(const Table& table, const Row* row, std::uint32_t flags,
                            ByteView expected) {
  const bool negated = (flags & kNegated) != 0;
  if (row == nullptr) {
    return negated;
  }
  StringValue value(table, row);
  if ((flags & kByDigest) == 0) {
    return value.equals(expected) != negated;
  }
  if (expected.size() != kStringDigestDigits) {
    return fail(ErrorCode::kGeneric, "must be exactly {} hexadecimal characters",
                kStringDigestDigits);
  }
  return (string_digest(value.read()) == lower(expected)) != negated;
}

namespace calls {

void digest(const CallStep& step) {
  const auto* row = step.table.find(step.arg(0));
  if (!is_string(row)) {
    return refuse(step, ErrorCode::kWrongType);
  }
  if (row == nullptr) {
    step.reply.nil();
  } else if (reserve_copy(step, *row)) {
    step.reply.bulk(string_digest(StringValue(step.table, row).read()));
  }
}

void delex(const CallStep& step) {
  if (step.count() != 1 && step.count() != 3) {
    return refuse(step, "wrong number of arguments for 'delex' command");
  }
  const auto* row = step.table.find(step.arg(0));
  if (row == nullptr) {
    return step.reply.integer(0);
  }
  if (step.count() == 1) {
    erase(step, step.arg(0));
    return step.reply.integer(1);
  }
  if (!is_string(row)) {
    return refuse(step, "Key should be of string type if conditions are specified");
  }
  const auto flags = parse_match_option(step.arg(1));
  flags ? delete_if_matches(step, *row, *flags, step.arg(2))
        : refuse(step, "Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
}

void delifeq(const CallStep& step) {
  const auto* row = step.table.find(step.arg(0));
  if (!is_string(row)) {
    return refuse(step, ErrorCode::kWrongType);
  }
  row != nullptr ? delete_if_matches(step, *row, kIfEqual, step.arg(1)) : step.reply.integer(0);
}

}  // namespace calls
}  // namespace kvorum::kv
