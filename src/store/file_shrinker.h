// Frees the space of deleted files a little at a time. A file system that is mounted with `discard`
// tells the device of all freed blocks in its next commit, and log syncs wait meanwhile.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <mutex>
#include <thread>

#include "store/file_quota.h"
#include "store/table_pacer.h"

namespace kvorum::store {

class FileShrinker {
 public:
  explicit FileShrinker(const TablePacer& pacer) : pacer_(pacer) {}
  ~FileShrinker();
  FileShrinker(const FileShrinker&) = delete;
  FileShrinker& operator=(const FileShrinker&) = delete;

  // Takes a writable descriptor of a file that nobody reads any more, and closes it in the end. A
  // file that still has a name keeps its contents. If too many files are waiting, this one is
  // freed at once. Any thread.
  void add(int descriptor);
  // From now on, add() waits for earlier files on the calling thread, and so paces all of them.
  static void allow_waiting_on_this_thread() { may_wait_ = true; }

 private:
  struct File {
    int descriptor = -1;
    std::int64_t bytes = 0;
  };

  void work();

  static inline thread_local bool may_wait_ = false;

  const TablePacer& pacer_;
  const std::size_t max_files_ = file_quota().deleted;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::condition_variable freed_;
  std::deque<File> files_;
  std::int64_t bytes_ = 0;  // of them all
  std::int64_t step_ = 0;   // what each pause frees
  bool stop_ = false;
  std::thread thread_;  // starts with the first file
};

}  // namespace kvorum::store
