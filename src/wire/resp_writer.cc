#include "wire/resp_writer.h"

#include <algorithm>
#include <charconv>

#include "base/short_bytes.h"

namespace kvorum::wire {
namespace {

constexpr std::size_t kMaxNumberText = 24;  // type, sign, 19 digits, CR LF

}  // namespace

// A text of several lines would forge replies, so line ends in it become blanks.
void RespWriter::line(char type, ByteView text) {
  char* to = extend_by(*out_, text.size() + 3);
  *to++ = type;
  for (const char c : text) {
    *to++ = c == '\r' || c == '\n' ? ' ' : c;
  }
  copy_short("\r\n", to);
}

void RespWriter::number(char type, std::int64_t value) {
  char text[kMaxNumberText];
  text[0] = type;
  char* end = text + 1;
  if (value >= 0 && value <= 9) {
    *end++ = static_cast<char>('0' + value);
  } else {
    end = std::to_chars(end, text + sizeof text - 2, value).ptr;
  }
  *end++ = '\r';
  *end++ = '\n';
  out_->append(text, static_cast<std::size_t>(end - text));
}

void RespWriter::status(ByteView text) {
  if (text == "OK") {
    constexpr ByteView kOk = "+OK\r\n";
    copy_short(kOk, extend_by(*out_, kOk.size()));
  } else {
    line('+', text);
  }
  count(0);
}

void RespWriter::integer(std::int64_t value) {
  number(':', value);
  count(0);
}

void RespWriter::bulk(ByteView bytes) {
  constexpr std::size_t kMaxShortBytes = 200;
  if (bytes.size() <= kMaxShortBytes) {  // one append costs less than three
    const auto size = bytes.size();
    const std::size_t digits = size < 10 ? 1 : size < 100 ? 2 : 3;
    char* const text = extend_by(*out_, digits + size + 5);
    text[0] = '$';
    for (auto at = digits, rest = size; at > 0; --at, rest /= 10) {
      text[at] = static_cast<char>('0' + rest % 10);
    }
    copy_short("\r\n", copy_short(bytes, copy_short("\r\n", text + 1 + digits)));
    return count(0);
  }
  number('$', static_cast<std::int64_t>(bytes.size()));
  if (bytes.size() >= kLongOutputBytes && out_ == &client_ && long_output_ &&
      long_output_(bytes, "\r\n")) {
    return count(0);
  }
  if (bytes.size() > out_->capacity()) {  // else what follows a long value would move it again
    constexpr std::size_t kSparePart = 16;
    out_->reserve(out_->size() + bytes.size() + bytes.size() / kSparePart);
  }
  out_->append(bytes);
  out_->append("\r\n", 2);
  count(0);
}

void RespWriter::bulk_parts(std::span<const ByteView> parts) {
  const auto size = total_size(parts);
  number('$', static_cast<std::int64_t>(size));
  out_->reserve(out_->size() + size + 2);
  for (const auto part : parts) {
    out_->append(part);
  }
  out_->append("\r\n", 2);
  count(0);
}

std::size_t RespWriter::bulk_slice(ByteView bytes, std::size_t done, std::size_t most) {
  if (done == 0) {
    number('$', static_cast<std::int64_t>(bytes.size()));
  }
  const auto slice = bytes.substr(done, most);
  if (out_ == &client_) {
    out_->reserve(out_->size() + slice.size() + 2);
    out_->append(slice);
  }
  if (done + slice.size() == bytes.size()) {
    out_->append("\r\n", 2);
    count(0);
  }
  return done + slice.size();
}

void RespWriter::nil() {
  out_->append(resp3_ ? ByteView("_\r\n") : ByteView("$-1\r\n"));
  count(0);
}

void RespWriter::nil_array() {
  out_->append(resp3_ ? ByteView("_\r\n") : ByteView("*-1\r\n"));
  count(0);
}

void RespWriter::set(std::size_t elements) {
  number(resp3_ ? '~' : '*', static_cast<std::int64_t>(elements));
  count(elements);
}

void RespWriter::real(ByteView text) {
  if (!resp3_) {
    return bulk(text);
  }
  line(',', text);
  count(0);
}

void RespWriter::boolean(bool value) {
  if (!resp3_) {
    return integer(value ? 1 : 0);
  }
  line('#', value ? "t" : "f");
  count(0);
}

void RespWriter::big_number(ByteView digits) {
  if (!resp3_) {
    return bulk(digits);
  }
  line('(', digits);
  count(0);
}

void RespWriter::verbatim(ByteView format, ByteView text) {
  if (!resp3_) {
    return bulk(text);
  }
  const auto size = format.size() + 1 + text.size();
  number('=', static_cast<std::int64_t>(size));
  out_->reserve(out_->size() + size + 2);
  out_->append(format).append(":").append(text).append("\r\n");
  count(0);
}

void RespWriter::put_error(const Error& error) {
  line('-', to_string(error));
  count(0);
}

void RespWriter::array(std::size_t elements) {
  number('*', static_cast<std::int64_t>(elements));
  count(elements);
}

void RespWriter::mute(std::uint64_t replies) {
  Bytes().swap(discarded_);
  muted_until_ = replies == 0 ? 0 : replies_ + replies;
  out_ = replies == 0 ? &client_ : &discarded_;
}

void RespWriter::push(std::size_t elements) {
  out_ = &client_;
  number(resp3_ ? '>' : '*', static_cast<std::int64_t>(elements));
  --replies_;  // cancels the count at its last element
  count(elements);
}

void RespWriter::map(std::size_t pairs) {
  number(resp3_ ? '%' : '*', static_cast<std::int64_t>(resp3_ ? pairs : 2 * pairs));
  count(2 * pairs);
}

}  // namespace kvorum::wire
