// The one text format of all input: UTF-8, with or without a byte order mark, whose lines end in
// LF or CR LF.
#pragma once

#include <cstddef>
#include <iosfwd>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum {

// The length of the longest prefix that is UTF-8 and has no NUL. UTF-16 and archives have NULs.
std::size_t text_prefix_bytes(ByteView bytes);

// The text without its byte order mark. Errors (kSyntax) name no file.
Result<Bytes> text_in(Bytes bytes);

// text_in() of the rest of a stream. Reads little more than `max_bytes` of a longer one (kTooLong).
Result<Bytes> read_text(std::istream& in, std::size_t max_bytes);

}  // namespace kvorum
