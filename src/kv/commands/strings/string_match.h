// The conditions IFEQ, IFNE, IFDEQ and IFDNE, which compare a string or its digest.
#pragma once

#include <cstdint>
#include <optional>

#include "base/error.h"
#include "kv/storage/table.h"

namespace kvorum::kv {

// The command flags that stand for the option: kIfEqual, and kNegated or kByDigest.
std::optional<std::uint32_t> parse_match_option(ByteView word);

// What DIGEST returns: 16 hexadecimal digits.
Bytes string_digest(ByteView value);

// Whether the condition in `flags` holds for a string. A null record equals nothing.
Result<bool> string_matches(const Table& table, const Row* row, std::uint32_t flags,
                            ByteView expected);

}  // namespace kvorum::kv
