// A file with a secret of peers, for tests. Its name is its own, since tests run beside one
// another.
#pragma once

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <string>

#include "base/bytes.h"
#include "base/check.h"

namespace kvorum::net {

class SecretFile {
 public:
  explicit SecretFile(const Bytes& text) : path_(testing::TempDir() + "kvorum-secret-XXXXXX") {
    const int file = ::mkstemp(path_.data());
    CHECK(file >= 0, "cannot make {}", path_);
    ::close(file);
    std::ofstream(path_) << text;
  }
  SecretFile(const SecretFile&) = delete;
  SecretFile& operator=(const SecretFile&) = delete;
  ~SecretFile() { std::remove(path_.c_str()); }

  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

}  // namespace kvorum::net
