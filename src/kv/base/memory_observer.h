// Hears what a command is about to allocate, if that is much (kv/commands/memory_limit.h).
#pragma once

#include <cstddef>

namespace kvorum::kv {

class MemoryObserver {
 public:
  explicit MemoryObserver(std::size_t ignored_bytes) : ignored_bytes_(ignored_bytes) {}
  virtual ~MemoryObserver() = default;

  bool is_interested_in(std::size_t bytes) const { return bytes > ignored_bytes_; }
  // False while a command must have the same result on all replicas.
  virtual bool may_refuse() const = 0;
  // The command's reply and working memory in all, with the replies before it in its transaction.
  // False refuses the command. The observer must then discard its reply.
  virtual bool allocate(std::size_t bytes) = 0;

 private:
  std::size_t ignored_bytes_;
};

}  // namespace kvorum::kv
