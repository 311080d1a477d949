// Words of an inline request, or of a line typed at a prompt, quoted as in Redis: "a\n\x00" with
// escapes, 'a\'b' without.
#pragma once

#include <span>
#include <vector>

#include "base/bytes.h"

namespace kvorum::wire {

// False: a quote is not closed, or something other than a blank follows the closing one. `args`
// borrow `text`, which is overwritten.
bool split_inline(ByteView line, std::vector<ByteView>& args, Bytes& text);

// The next lines of another protocol may be a value, which must not run as commands. A connection
// is therefore closed at a line for which one of these returns true.

// A request line or Host header. A web page can make a browser send one to any port.
bool is_http(std::span<const ByteView> line);
// A memcached command that announces a value. No valid Redis command has that form.
bool is_memcached_store(std::span<const ByteView> line);
// The start of a binary protocol, such as TLS or that of memcached.
bool is_binary_protocol(std::span<const ByteView> line);

}  // namespace kvorum::wire
