// Keeps the writes that a fenced replica saves as unreplicated-*.rdb in the data directory.
#pragma once

#include <filesystem>
#include <future>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "app/common/output_file.h"
#include "node/base/write_archive.h"

namespace kvorum::app {

class ArchiveFiles final : public node::WriteArchive {
 public:
  explicit ArchiveFiles(const std::string& directory);

  void append(const std::string& name, Bytes piece, bool is_first, bool is_last) override;
  std::optional<Result<void>> poll() override;
  std::vector<std::string> files() const override;

 private:
  std::filesystem::path directory_;
  std::set<std::string> paths_;     // that may exist
  std::optional<OutputFile> file_;  // only the writing thread uses it
  std::future<Result<void>> write_;
};

}  // namespace kvorum::app
