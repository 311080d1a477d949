// A read that runs on its partition's fiber, and whose reply is written in parts.
#pragma once

#include <cstdint>
#include <memory>

#include "kv/base/kept_reply.h"
#include "kv/machine/machine.h"
#include "node/base/options.h"
#include "node/base/resources/work_memory.h"

namespace kvorum::node {

// How much of a recorded reply is written in one event-loop iteration.
inline constexpr std::size_t kReplyPartBytes = std::size_t{256} << 10;

// The request and the fiber share it, because either can end first.
struct ReadTask {
  enum class State : std::uint8_t { kWaiting, kRunning, kDone };

  Bytes command;
  ConnId conn;
  std::shared_ptr<const void> token;  // lets the worker count its reads
  bool holds_script = false;
  State state = State::kWaiting;
  int attempts = 0;
  kv::LongRead result = {};
  Index index = {};  // the applied index that it saw
  kv::PartialReplay unsent = {};
  // Once it has needed much memory, and until it is done. The finished reply is client memory.
  std::unique_ptr<WorkMemory::Item> memory = {};
  std::size_t needed_bytes = 0;  // to reserve before it starts again, after it was denied memory

  // Whoever waits for something else must not hold up the queue of WorkMemory.
  void leave_queue() {
    if (state == State::kWaiting && memory != nullptr) {
      memory->pause();
    }
  }
  bool waits_for_memory() const { return memory != nullptr && memory->waits(); }
  bool is_done() const { return state == State::kDone; }
  bool is_streaming() const { return unsent.remaining_bytes() < result.reply.size(); }
};

}  // namespace kvorum::node
