// Expected failures: a code from the one table (errors.def), a text, and what it says about the
// outcome.
#pragma once

#include <cstddef>
#include <expected>
#include <string>
#include <utility>

#include "base/format.h"

namespace kvorum {

enum class Outcome : unsigned char { kDefinite, kUnknown };

enum class ErrorCode : unsigned char {
#define KVORUM_ERROR(name, resp, outcome, text) name,
#include "base/errors.def"
#undef KVORUM_ERROR
};

inline constexpr std::size_t kErrorCodes = 0
#define KVORUM_ERROR(name, resp, outcome, text) +1
#include "base/errors.def"
#undef KVORUM_ERROR
    ;

struct Error {
  ErrorCode code = ErrorCode::kGeneric;
  std::string detail;  // empty: the table's text
};

// Whether the table has a row of this number; ask of what came from elsewhere.
bool is_error_code(unsigned number);
const char* resp_code(ErrorCode code);
const char* default_text(ErrorCode code);
Outcome outcome_of(ErrorCode code);

// "CODE text", as a RESP error carries it, without the leading minus: one line, printable().
std::string to_string(const Error& error);

template <class T>
using Result = std::expected<T, Error>;

// Not inline, because a thousand calls of fail() would each compile it again.
[[gnu::cold]] std::unexpected<Error> format_failure(ErrorCode code, fmt::string_view text,
                                                    fmt::format_args args);

template <class... Args>
std::unexpected<Error> fail(ErrorCode code, fmt::format_string<Args...> text, Args&&... args) {
  return format_failure(code, text, fmt::make_format_args(args...));
}
inline std::unexpected<Error> fail(ErrorCode code) { return std::unexpected(Error{code, {}}); }

}  // namespace kvorum
