// Compiles the texts of SCRIPT LOAD and FUNCTION LOAD before they are logged: one at a time, on a
// fiber. A connection has the jobs of a limited number of commands, which bounds the queue.
#pragma once

#include <deque>
#include <memory>
#include <optional>

#include "base/fiber.h"
#include "kv/commands/scripts.h"
#include "node/base/runtime.h"

namespace kvorum::node {

class ScriptChecker {
 public:
  struct Job {
    ConnId conn;  // woken once there is a result
    Bytes text;
    bool is_library = false;
    Bytes id = {};
    std::optional<Result<script::Library>> result = {};  // of a script, an empty library
  };

  explicit ScriptChecker(Runtime& runtime) : runtime_(runtime) {}
  ~ScriptChecker();

  // Dropping the pointer cancels a job that has not started.
  std::shared_ptr<const Job> submit(Job job);
  // Runs one slice.
  void drain();

 private:
  void run_jobs();

  Runtime& runtime_;
  std::deque<std::weak_ptr<Job>> queue_;
  Fiber fiber_;
};

}  // namespace kvorum::node
