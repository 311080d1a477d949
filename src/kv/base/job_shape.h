// What writes do to a job queue, judged by their commands (node/features/admission/workers.h).
#pragma once

#include <cstdint>
#include <optional>

#include "model/calls.h"
#include "model/transaction.h"

namespace kvorum::kv {

enum class Writer : std::uint8_t {
  kProducer,    // it enqueues, and removes nothing
  kOther,       // it may store a job's result
  kBookkeeper,  // it updates hashes, sets or sorted sets, takes a lock, or also removes data
  kConsumer,    // a script that removes or moves data
  kFinisher,    // a script that ends a running job (kv/base/job_libraries.h)
};

struct ScriptEffect {
  Writer writer;
  bool takes_job;
  bool adds_keys;
  bool adds_data;
  std::optional<std::uint64_t> bytes;  // the partition's new size, if it began at maxmemory
};

inline bool is_pop(const cmd::CommandSpec& spec) {
  return (spec.has(cmd::kWrite) && spec.has(cmd::kBlocking)) ||
         (spec.group == cmd::Group::kList && spec.behavior.growth == cmd::Growth::kMove) ||
         (spec.behavior.frees == cmd::Frees::kYes && spec.group != cmd::Group::kSet &&
          spec.name.find("pop") != ByteView::npos);
}

inline bool is_push(const cmd::CommandSpec& spec) {
  return spec.group == cmd::Group::kList && spec.behavior.growth == cmd::Growth::kArguments;
}

// Also inside a transaction.
inline bool has_push(const Command& write) {
  const auto is_other = [](const Command& one) { return !is_push(cmd::spec_of(one)); };
  return !(is_transaction(write.op) ? each_command(write, is_other) : is_other(write));
}

}  // namespace kvorum::kv
