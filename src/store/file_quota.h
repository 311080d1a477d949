// How many files the store keeps open. It is less than a third of the process's limit, and fits in
// the descriptors that connections cannot take (net/descriptor_limit.h).
#pragma once

#include <sys/resource.h>

#include <algorithm>
#include <cstddef>

namespace kvorum::store {

struct FileQuota {
  std::size_t tables;
  std::size_t logs;     // that are open for reading
  std::size_t deleted;  // whose space is being freed
};

inline FileQuota file_quota() {
  constexpr rlim_t kMinFiles = 64;
  constexpr rlim_t kAmpleFiles = 1024;
  rlimit limit{kAmpleFiles, kAmpleFiles};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  const std::size_t files = std::clamp(limit.rlim_cur, kMinFiles, kAmpleFiles);
  return {files / 4, files / 64, files / 32};
}

}  // namespace kvorum::store
