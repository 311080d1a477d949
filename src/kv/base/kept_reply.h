// Replies as bytes: what a KV.ONCE client was answered, kept to be answered again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "base/bytes.h"
#include "base/codec.h"
#include "model/reply.h"

namespace kvorum::kv {

// Appends every reply it is given to `out`.
class ReplyRecorder final : public ReplyWriter {
 public:
  explicit ReplyRecorder(Bytes& out) : out_(out) {}

  void status(ByteView text) override { tagged('+', text); }
  void integer(std::int64_t value) override;
  void bulk(ByteView bytes) override { tagged('$', bytes); }
  void bulk_parts(std::span<const ByteView> parts) override;
  void nil() override { out_.push_back('_'); }
  void put_error(const Error& error) override;
  void array(std::size_t count) override;
  void map(std::size_t pairs) override;
  void nil_array() override { out_.push_back('0'); }
  void set(std::size_t count) override;
  void real(ByteView number) override { tagged(',', number); }
  void boolean(bool value) override;
  void big_number(ByteView digits) override;
  void verbatim(ByteView format, ByteView text) override;
  void pairs(std::size_t count) override;
  void pair() override { out_.push_back('2'); }
  void nested_map(std::size_t count) override;
  void nested_pair() override { out_.push_back('p'); }
  void expect(std::size_t bytes) override;

 private:
  void tagged(char tag, ByteView bytes);
  void make_room(std::size_t bytes);

  Bytes& out_;
  std::size_t expected_size_ = 0;  // of `out_`
};

inline bool is_nil(ByteView recorded) { return recorded == "_" || recorded == "0"; }

// Says it again. False: malformed bytes, found before anything was said.
bool replay(ByteView recorded, ReplyWriter& reply);
// The same for a writer that outlasts a suspension: a long reply yields (base/work.h).
bool replay_in_steps(ByteView recorded, ReplyWriter& reply);
// The same of what this process has just recorded: in one pass.
void replay_own(ByteView recorded, ReplyWriter& reply);
// The same, and frees a long reply part by part, so that it and its copy do not coexist.
void replay_and_discard(Bytes&& recorded, ReplyWriter& reply);

// Replays a reply that this process has recorded or checked, a part at a time.
class PartialReplay {
 public:
  PartialReplay() = default;
  explicit PartialReplay(ByteView recorded) : rest_(recorded) {}

  std::size_t remaining_bytes() const { return rest_.size() - written_; }

  // These two write about `bytes`. The first may stop inside a string, the second finishes it.
  void write_part(std::size_t bytes, ReplyWriter& reply) { write(bytes, bytes, reply); }
  void write_elements(std::size_t bytes, ReplyWriter& reply) { write(bytes, SIZE_MAX, reply); }
  void write_rest(ReplyWriter& reply) { write_elements(SIZE_MAX, reply); }

 private:
  void write(std::size_t bytes, std::size_t slice_bytes, ReplyWriter& reply);

  ByteView rest_;            // begins with an element
  std::size_t written_ = 0;  // of that element, if it is a bulk string
};

// Both make the reader fail if the bytes are malformed. The first takes one whole value, and the
// second only the head of an array, whose length it returns.
ByteView take_recorded_value(Reader& reader);
std::size_t take_recorded_array(Reader& reader);

inline bool is_recorded_error(ByteView recorded) { return recorded.starts_with('-'); }
// The reply must be one error that this process has recorded.
inline Error recorded_error(ByteView recorded) {
  Reader reader(recorded.substr(1));
  const auto code = static_cast<ErrorCode>(reader.fixed<std::uint8_t>());
  return {code, Bytes(reader.bytes())};
}
// The reply must be one bulk string.
inline ByteView recorded_bulk(ByteView recorded) { return Reader(recorded.substr(1)).bytes(); }

}  // namespace kvorum::kv
