// The key of a waiting GET, with its place in the table. It is hashed once, and a short key needs
// neither an allocation nor an encoded command.
#pragma once

#include <array>
#include <cstdint>

#include "kv/storage/rows.h"
#include "model/command.h"

namespace kvorum::node {

class SavedKey {
 public:
  // Whether the command is a GET that its key describes completely.
  static bool can_hold(const Command& command) {
    return command.op == Op::kGet && command.number == 0 && command.flags == 0 &&
           command.args[0].size() < kNone;
  }

  bool has_value() const { return size_ != kNone; }
  // A longer key stays in the encoded command, which ends with it.
  bool is_inline() const { return size_ <= bytes_.size(); }

  void set(const kv::KeyRef& ref) {
    hash_ = ref.hash;
    slot_ = ref.slot;
    size_ = static_cast<std::uint16_t>(ref.key.size());
    if (is_inline()) {
      ref.key.copy(bytes_.data(), size_);
    }
  }
  kv::KeyRef get(ByteView encoded_command) const {
    return {is_inline() ? ByteView(bytes_.data(), size_)
                        : encoded_command.substr(encoded_command.size() - size_),
            hash_, slot_};
  }

 private:
  static constexpr std::uint16_t kNone = UINT16_MAX;

  std::uint64_t hash_ = 0;
  Slot slot_;
  std::uint16_t size_ = kNone;
  std::array<char, 28> bytes_{};
};

}  // namespace kvorum::node
