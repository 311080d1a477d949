#include "kv/base/kept_reply.h"

#include <algorithm>

#include "base/check.h"
#include "base/error.h"
#include "base/pages.h"
#include "base/short_bytes.h"
#include "base/work_containers.h"
#include "kv/base/recording_size.h"

namespace kvorum::kv {
namespace {

// Room for the short elements that follow a string, which do not make room themselves.
constexpr std::size_t kRecordMarginBytes = 256;

bool replay_one(Reader& reader, ReplyWriter& reply) {
  switch (reader.fixed<char>()) {
    case '+':
      reply.status(reader.bytes());
      break;
    case ':':
      reply.integer(reader.fixed<std::int64_t>());
      break;
    case '$':
      reply.bulk(reader.bytes());
      break;
    case '_':
      reply.nil();
      break;
    case '0':
      reply.nil_array();
      break;
    case '~':
      reply.set(reader.varint());
      break;
    case ',':
      reply.real(reader.bytes());
      break;
    case '#':
      reply.boolean(reader.fixed<char>() != 0);
      break;
    case '(':
      reply.big_number(reader.bytes());
      break;
    case '=': {
      const auto format = reader.bytes();
      reply.verbatim(format, reader.bytes());
      break;
    }
    case '&':
      reply.pairs(reader.varint());
      break;
    case '2':
      reply.pair();
      break;
    case 'm':
      reply.nested_map(reader.varint());
      break;
    case 'p':
      reply.nested_pair();
      break;
    case '-': {
      const auto code = reader.fixed<std::uint8_t>();
      Error error{ErrorCode::kGeneric, Bytes(reader.bytes())};
      if (!is_error_code(code)) {
        return false;
      }
      error.code = static_cast<ErrorCode>(code);
      reply.error(error);
      break;
    }
    case '*':
      reply.array(reader.varint());
      break;
    case '%':
      reply.map(reader.varint());
      break;
    default:
      return false;
  }
  return reader.ok();
}

bool replay_all(ByteView recorded, ReplyWriter& reply) {
  Reader reader(recorded);
  while (!reader.done()) {
    if (!replay_one(reader, reply)) {
      return false;
    }
  }
  return true;
}

bool replay_all_in_steps(ByteView recorded, ReplyWriter& reply) {
  Reader reader(recorded);
  for (auto charged = recorded.size(); !reader.done();) {
    if (!replay_one(reader, reply)) {
      return false;
    }
    if (charged - reader.rest().size() > work::kCopyStepBytes) {
      charged = reader.rest().size();
      work::charge_bytes(2 * work::kCopyStepBytes);
    }
  }
  return true;
}

}  // namespace

// An estimate may omit the framing of the elements.
void ReplyRecorder::expect(std::size_t bytes) { expected_size_ = out_.size() + bytes + bytes / 8; }

// While the buffer grows, it exists twice. Doubling it just before the end would take twice the
// memory that the command has reserved. So it grows through the halves of the expected size, and is
// copied for the last time when it is half full. If the estimate is too high, the unused pages are
// never touched.
void ReplyRecorder::make_room(std::size_t bytes) {
  if (out_.capacity() - out_.size() >= bytes) {
    return;
  }
  const auto least = std::max(out_.size() + bytes, 2 * out_.capacity());
  if (expected_size_ < least) {
    return work::make_room(out_, bytes);
  }
  auto capacity = expected_size_;
  while (capacity / 2 >= least) {
    capacity /= 2;
  }
  work::make_room(out_, capacity - out_.size());
  out_.reserve(capacity);  // if it is still short
}

void ReplyRecorder::tagged(char tag, ByteView bytes) {
  recording_bytes = out_.size() + bytes.size();
  make_room(bytes.size() + kRecordMarginBytes);
  if (bytes.size() < 0x80) {  // its length takes one byte
    char* const to = extend_by(out_, 2 + bytes.size());
    to[0] = tag;
    to[1] = static_cast<char>(bytes.size());
    copy_short(bytes, to + 2);
    return;
  }
  out_.push_back(tag);
  put_varint(out_, bytes.size());
  work::append(out_, bytes);
}

void ReplyRecorder::bulk_parts(std::span<const ByteView> parts) {
  const auto size = total_size(parts);
  recording_bytes = out_.size() + size;
  make_room(size + kRecordMarginBytes);
  out_.reserve(std::max(out_.capacity(), out_.size() + size + kRecordMarginBytes));
  out_.push_back('$');
  put_varint(out_, size);
  for (const auto part : parts) {
    out_ += part;
    work::charge_bytes(2 * part.size());  // the target's pages are usually new
  }
}

void ReplyRecorder::integer(std::int64_t value) {
  make_room(1 + sizeof value);
  out_.push_back(':');
  put_fixed(out_, value);
}

void ReplyRecorder::boolean(bool value) {
  make_room(2);
  out_.push_back('#');
  out_.push_back(value ? '\1' : '\0');
}

void ReplyRecorder::big_number(ByteView digits) { tagged('(', digits); }

void ReplyRecorder::verbatim(ByteView format, ByteView text) {
  tagged('=', format);
  make_room(text.size() + kRecordMarginBytes);
  put_bytes(out_, text);
}

void ReplyRecorder::put_error(const Error& error) {
  out_.push_back('-');
  put_fixed(out_, static_cast<std::uint8_t>(error.code));
  put_bytes(out_, error.detail);
}

void ReplyRecorder::array(std::size_t count) {
  out_.push_back('*');
  put_varint(out_, count);
}

void ReplyRecorder::map(std::size_t pairs) {
  out_.push_back('%');
  put_varint(out_, pairs);
}

void ReplyRecorder::set(std::size_t count) {
  out_.push_back('~');
  put_varint(out_, count);
}

void ReplyRecorder::nested_map(std::size_t count) {
  out_.push_back('m');
  put_varint(out_, count);
}

void ReplyRecorder::pairs(std::size_t count) {
  out_.push_back('&');
  put_varint(out_, count);
}

void replay_own(ByteView recorded, ReplyWriter& reply) {
  CHECK(replay_all(recorded, reply), "it was recorded here");
}

void replay_and_discard(Bytes&& recorded, ReplyWriter& reply) {
  constexpr std::size_t kPartBytes = std::size_t{4} << 20;
  if (recorded.size() <= kPartBytes) {
    return replay_own(recorded, reply);
  }
  auto own = std::move(recorded);
  PartialReplay rest(own);
  for (std::size_t done = 0; done < own.size();) {
    rest.write_elements(kPartBytes, reply);
    const auto end = own.size() - rest.remaining_bytes();
    discard_pages(own.data() + done, end - done);
    done = end;
  }
}

void PartialReplay::write(std::size_t bytes, std::size_t slice_bytes, ReplyWriter& reply) {
  for (const auto before = remaining_bytes();
       !rest_.empty() && before - remaining_bytes() < bytes;) {
    Reader reader(rest_);
    if (!rest_.starts_with('$')) {
      CHECK(replay_one(reader, reply), "it was recorded or checked here");
    } else {
      reader.take(1);
      const auto text = reader.bytes();
      if (written_ == 0 && text.size() <= slice_bytes) {
        reply.bulk(text);
      } else if ((written_ = reply.bulk_slice(text, written_, slice_bytes)) < text.size()) {
        return;
      }
    }
    rest_ = reader.rest();
    written_ = 0;
  }
}

bool replay_in_steps(ByteView recorded, ReplyWriter& reply) {
  NoReply nobody;
  return replay_all_in_steps(recorded, nobody) && replay_all_in_steps(recorded, reply);
}

bool replay(ByteView recorded, ReplyWriter& reply) {
  NoReply nobody;
  return replay_all(recorded, nobody) && replay_all(recorded, reply);
}

ByteView take_recorded_value(Reader& reader) {
  const auto start = reader.rest();
  NoReply nobody;
  for (std::size_t left = 1; left > 0; --left) {
    auto ahead = reader;
    const auto tag = ahead.fixed<char>();
    if (tag == '2' || tag == 'p') {
      left += 2;
    } else if (tag == '*' || tag == '~' || tag == '&' || tag == 'm' || tag == '%') {
      left += std::min<std::size_t>(ahead.varint(), start.size()) * (tag == '%' ? 2 : 1);
    }
    if (!replay_one(reader, nobody)) {
      reader.fail();
      return {};
    }
  }
  return start.substr(0, start.size() - reader.rest().size());
}

std::size_t take_recorded_array(Reader& reader) {
  if (reader.fixed<char>() != '*') {
    reader.fail();
  }
  return reader.varint();
}

}  // namespace kvorum::kv
