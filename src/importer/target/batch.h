// Collects the arguments of a command on many elements of one key.
#pragma once

#include <initializer_list>
#include <vector>

#include "base/bytes.h"
#include "rdb/value.h"

namespace kvorum::app::importer {

inline std::string id_text(rdb::EntryId id) {
  return std::to_string(id.ms) + '-' + std::to_string(id.seq);
}

class Batch {
 public:
  static constexpr std::size_t kMaxStrings = 1024;
  static constexpr std::size_t kMaxBytes = std::size_t{64} << 10;

  void add(ByteView text) {
    bytes_ += text;
    ends_.push_back(bytes_.size());
  }
  void clear() {
    bytes_.clear();
    ends_.clear();
  }
  bool empty() const { return ends_.empty(); }
  bool is_full() const { return ends_.size() >= kMaxStrings || bytes_.size() >= kMaxBytes; }

  // `head`, and then the strings. Valid until the next change.
  const std::vector<ByteView>& after(std::initializer_list<ByteView> head) {
    request_.assign(head);
    std::size_t begin = 0;
    for (const auto end : ends_) {
      request_.push_back(ByteView(bytes_).substr(begin, end - begin));
      begin = end;
    }
    return request_;
  }

 private:
  Bytes bytes_;
  std::vector<std::size_t> ends_;
  std::vector<ByteView> request_;
};

}  // namespace kvorum::app::importer
