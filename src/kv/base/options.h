// The limits and callbacks of a state machine (kv/machine/machine.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"
#include "kv/base/job_shape.h"
#include "model/command.h"

namespace kvorum {
class SplitCounter;
}  // namespace kvorum

namespace kvorum::kv {

inline constexpr std::size_t kDefaultChunkBytes = 1024;

// A script's words as a command; an error: that they can't be one, or that who runs the script may
// not do that. TIME is Op::kSay without an argument, and a command for NodeHost is Op::kNoop.
using Translate = std::function<Result<Command>(std::span<const ByteView> words)>;
// Made for each run. `rights`: of who runs it, as its command has them (kOfUser); empty: all.
using MakeTranslate = std::function<Translate(ByteView rights, std::size_t max_value_bytes)>;

// Whatever is configured, a command may take so many values of the maximum size.
inline constexpr std::size_t kMinCommandValues = 4;
Error over_memory_limit(std::size_t limit, bool names_setting = true);

// Learns of the keys that a script reads without declaring them, on the node that runs it.
class ScriptReadObserver {
 public:
  virtual ~ScriptReadObserver() = default;
  virtual bool observes(PartitionId partition) const = 0;
  virtual void on_read(PartitionId partition, ByteView key) = 0;
};

class NodeHost;
class ScriptDirectory;
class Subscribers;
struct Lookups;

struct Options {
  std::size_t max_value_bytes = std::size_t{16}
                                << 20;  // decides what is applied: alike on all nodes
  // A collection that takes more than four times as much is kept in chunks of so many bytes. The
  // same as the one above.
  std::size_t chunk_bytes = kDefaultChunkBytes;
  // What one command, transaction or script may take for its input, working memory, reply and
  // result. It may differ between nodes, so applying an entry never consults it.
  std::size_t command_memory_bytes = std::size_t{1} << 30;
  // stream-node-max-entries, or 0 for the default. XADD and XTRIM carry it in number2, so applying
  // an entry never consults it.
  std::int64_t trim_batch_entries = 0;
  std::size_t once_window = 256;                  // replies kept per KV.ONCE client
  std::size_t once_bytes = std::size_t{1} << 20;  // and their bytes
  std::int64_t client_idle_ms = 600'000;  // log time after which an idle KV.ONCE client is closed
  std::size_t free_slice = 1024;  // rows of a dropped generation freed per call of free_some()
  const ScriptDirectory* script_directory = nullptr;  // without it a partition sees only its own
  MakeTranslate translate = {};                       // without it scripts have no commands
  // Returns what `translate` has denied since the last call, in a form that can be concatenated.
  std::function<Bytes()> take_denials = {};
  std::optional<std::size_t> script_memory_bytes = {};  // see script_memory_limit()
  // Whether a replica of the partition is at its limit for keys. Applying an entry never consults
  // it.
  std::function<std::optional<Error>(PartitionId)> key_refusal = {};
  const Subscribers* subscribers = nullptr;
  const NodeHost* node = nullptr;
  ScriptReadObserver* script_reads = nullptr;
  SplitCounter* split_counter = nullptr;
  Lookups* lookups = nullptr;  // where the commands that this node runs for clients are counted
  // For a partition of this logical size. Only an evaluation consults it.
  std::function<LimitState(PartitionId, std::uint64_t bytes)> limit_state = {};
  // Why a script, or a command with limits_growth(), is undone while a limit is reached.
  std::function<std::optional<Error>(PartitionId, const WriteEffect&)> growth_refusal = {};
  // The error if the stored KV.ONCE replies of other clients are at their limit. Only an evaluation
  // consults it.
  std::function<std::optional<Error>(PartitionId, ClientId)> once_refusal = {};
};

// The limit on the live Lua objects of one script, and on all loaded scripts and libraries.
std::size_t script_memory_limit(const Options& options);
// The name of the setting that has to be raised for more.
ByteView script_memory_setting(const Options& options);

}  // namespace kvorum::kv
