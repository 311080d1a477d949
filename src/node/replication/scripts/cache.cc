#include "node/replication/scripts/cache.h"

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/sha1.h"
#include "kv/commands/execute.h"
#include "node/replication/scripts/sources.h"

namespace kvorum::node {

ScriptCache::Entry* ScriptCache::use(const Bytes& id) {
  if (const auto current = generation(); std::exchange(generation_, current) != current) {
    entries_.clear();
    bytes_ = 0;
  }
  const auto found = entries_.find(id);
  if (found == entries_.end()) {
    return nullptr;
  }
  found->second.last_use = ++uses_;
  return &found->second;
}

void ScriptCache::charge(Entry& entry) {
  constexpr std::size_t kEntryBytes = 256;
  const auto bytes = kEntryBytes + (entry.text != nullptr ? entry.text->size() : 0) +
                     entry.cached_in.capacity() * sizeof(PartitionId);
  bytes_ += bytes - std::exchange(entry.bytes, bytes);
  entry.last_use = ++uses_;
  while (entries_.size() > kv::Scripts::kMostTexts || bytes_ > kv::Scripts::kMostBytes) {
    const auto oldest =
        std::ranges::min_element(entries_, {}, [](const auto& one) { return one.second.last_use; });
    bytes_ -= oldest->second.bytes;
    entries_.erase(oldest);
  }
}

// Made on first use, because the options get their script directory after this object exists.
kv::Scripts& ScriptCache::replicated() {
  return replicated_ ? *replicated_ : replicated_.emplace(PartitionId(), options_.kv);
}

SharedBytes ScriptCache::find_kept(const Bytes& id) {
  const auto* const entry = use(id);
  return entry != nullptr ? entry->text : nullptr;
}

SharedBytes ScriptCache::find(const Bytes& id) {
  const auto text = find_kept(id);
  return text != nullptr ? text : replicated().resolve(id);
}

void ScriptCache::keep(const Bytes& id, ByteView text) {
  use(id);
  auto& entry = entries_[id];
  if (entry.text == nullptr) {
    entry.text = share(Bytes(text));
  }
  entry.cached_in.clear();
  charge(entry);
}

void ScriptCache::note_cached_in(const Bytes& id, PartitionId partition) {
  use(id);
  auto& entry = entries_[id];
  entry.cached_in.insert(partition);
  charge(entry);
}

bool ScriptCache::is_cached_in(const Bytes& id, PartitionId partition) {
  const auto* const entry = use(id);
  return entry != nullptr && entry->cached_in.contains(partition);
}

void ScriptCache::forget_partitions(const Bytes& id) {
  if (auto* const entry = use(id)) {
    entry->cached_in.clear();
  }
}

SharedBytes ScriptCache::find_valid(const Bytes& id) {
  const auto* const entry = use(id);
  return entry != nullptr && entry->is_compiled ? entry->text : replicated().resolve(id);
}

Result<Bytes> ScriptCache::compile(ByteView text) {
  if (text.size() > kv::Scripts::kLongest) {
    return fail(ErrorCode::kTooLong, "a script in a leaderless keyspace may have at most {} bytes",
                kv::Scripts::kLongest);
  }
  auto id = sha1_hex(text);
  if (const auto* const entry = use(id);
      (entry == nullptr || !entry->is_compiled) && replicated().resolve(id) == nullptr) {
    if (auto error = script::check(id, text); !error.empty()) {
      return std::unexpected(Error{ErrorCode::kScript, std::move(error)});
    }
    keep(id, text);
    entries_[id].is_compiled = true;
  }
  return id;
}

Result<void> ScriptCache::add_source(const Command& script, Bytes& sources) {
  const auto name = script.args[0];
  if (has_script_text(script)) {
    return compile(name).transform([](const Bytes&) {});
  }
  if (find_source(sources, script)) {
    return {};
  }
  if (!calls_function(script)) {
    const auto id = lower(name);
    if (const auto text = find_valid(id)) {
      encode(ScriptSource{name, id, *text}, sources);
    }
    return {};
  }
  const auto function = replicated().resolve_function(name) != nullptr
                            ? Bytes(name)
                            : replicated().resolve_function_name(name);
  if (const auto* const library = replicated().resolve_function(function)) {
    const bool may_write = std::ranges::any_of(library->content.functions, [&](const auto& one) {
      return one.name == function && !one.has("no-writes");
    });
    encode(ScriptSource{name, library->id, *library->text, function, may_write}, sources);
  }
  return {};
}

bool ScriptCache::prepare_load(ByteView text) {
  const auto id = compile(text);
  return id && meta_.raft().leader() != NodeId() && meta_.machine().scripts().find(*id) == nullptr;
}

// The other nodes get the script through the catalog, once that has a leader.
void ScriptCache::load(ByteView text, ReplyWriter& reply) {
  constexpr std::size_t kMaxUnsentScriptBytes = std::size_t{4} << 20;  // in this node's outbox
  const auto id = compile(text);
  if (!id) {
    return reply.error(id.error());
  }
  if (meta_.machine().scripts().find(*id) == nullptr &&
      meta_.outbox().bytes() < kMaxUnsentScriptBytes) {
    Command command{.op = Op::kCatalogScript, .args = {*id, text}};
    mark_version7(command);
    command.number2 = static_cast<std::int64_t>(kv::script_memory_limit(options_.kv));
    meta_.propose(command, ConnId());
  }
  reply.bulk(*id);
}

void ScriptCache::answer(const Command& command, WallMs now, ReplyWriter& reply) {
  if (command.op == Op::kLibraries) {
    kv::list_libraries(command, {kv::Table(options_.kv.chunk_bytes), now, reply, replicated()});
  } else if (command.op != Op::kKnowsScripts) {
    load(command.args[0], reply);
  } else if (command.has(kShowsText)) {
    const auto text = find_valid(lower(command.args[0]));
    text ? reply.bulk(*text) : reply.error({ErrorCode::kNoScript, "No matching script."});
  } else {
    reply.array(command.args.size());
    for (const auto id : command.args) {
      reply.integer(find_valid(lower(id)) != nullptr ? 1 : 0);
    }
  }
}

}  // namespace kvorum::node
