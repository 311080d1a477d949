// The WriteArchive of the simulator and the tests.
#pragma once

#include <map>
#include <ranges>
#include <utility>

#include "node/base/write_archive.h"

namespace kvorum::node {

struct MemoryArchive final : WriteArchive {
  void append(const std::string& name, Bytes piece, bool is_first, bool is_last) override {
    if (is_full) {
      result = fail(ErrorCode::kIo, "no space left");
      return;
    }
    partial = is_first ? std::move(piece) : partial + piece;
    if (is_last) {
      complete[name] = partial;
    }
  }
  std::optional<Result<void>> poll() override { return std::exchange(result, {}); }
  std::vector<std::string> files() const override {
    return std::ranges::to<std::vector>(std::views::keys(complete));
  }

  std::map<std::string, Bytes> complete;
  Bytes partial;
  Result<void> result;
  bool is_full = false;
};

}  // namespace kvorum::node
