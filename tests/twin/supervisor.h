// Stands in for the node during a twin's evaluations and long reads.
#pragma once

#include <functional>
#include <utility>

#include "kv/machine/evaluation/supervisor.h"

namespace kvorum::twin {

class Supervisor final : public kv::Supervisor {
 public:
  using Restore = std::function<void(const std::vector<kv::ColdRow>&)>;
  explicit Supervisor(Restore restore) : restore_(std::move(restore)) {}

  bool fetch(const std::vector<kv::ColdRow>& rows) override {
    restore_(rows);
    return true;
  }
  void begin_command() override { polls_ = 0; }
  void set_script(const Command*) override {}
  // The number of polls takes the place of time.
  std::optional<Error> script_interruption() const override {
    return ++polls_ > kMaxPolls ? std::optional(Error{ErrorCode::kGeneric, "timed out"})
                                : std::nullopt;
  }
  bool is_batch_over() const override { return false; }
  void log(int, ByteView) override {}

 private:
  static constexpr int kMaxPolls = 1000;

  Restore restore_;
  mutable int polls_ = 0;
};

}  // namespace kvorum::twin
