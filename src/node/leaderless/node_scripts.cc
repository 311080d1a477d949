#include "node/leaderless/node_scripts.h"

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/sha1.h"
#include "kv/commands/execute.h"
#include "node/leaderless/script_sources.h"
#include "script/script.h"

namespace kvorum::node {
namespace {

// While group 0 has no leader, loaded scripts wait in this node's outbox up to this size.
constexpr std::size_t kMaxUnsentScriptBytes = std::size_t{4} << 20;

}  // namespace

// Made on first use, because the options get their script directory after this object exists.
kv::Scripts& NodeScripts::cache() {
  const auto flushed_at = meta_.machine().scripts().catalog_state().flushed_at;
  const bool was_flushed = std::exchange(flushed_at_, flushed_at) != flushed_at;
  return cache_ && !was_flushed ? *cache_ : cache_.emplace(PartitionId(), options_.kv);
}

SharedBytes NodeScripts::find(ByteView id) {
  auto& scripts = cache();
  if (scripts.needs_use_mark(id)) {
    scripts.mark_used(id, {++last_use_.packed});
  }
  return scripts.resolve(id);
}

void NodeScripts::keep_unchecked(const Bytes& id, ByteView text) {
  cache().keep(id, text, {++last_use_.packed});
  cache().take_dirty(
      false, [](ByteView) {}, [](ByteView, ByteView) {});  // it is never stored
}

Result<Bytes> NodeScripts::keep(ByteView text) {
  if (text.size() > kv::Scripts::kLongest) {
    return fail(ErrorCode::kTooLong, "a script in a leaderless keyspace may have at most {} bytes",
                kv::Scripts::kLongest);
  }
  auto id = sha1_hex(text);
  if (find(id) == nullptr) {
    if (auto error = script::check(id, text); !error.empty()) {
      return tl::unexpected(Error{ErrorCode::kScript, std::move(error)});
    }
    keep_unchecked(id, text);
  }
  return id;
}

Result<void> NodeScripts::add_source(const Command& script, Bytes& sources) {
  const auto name = script.args[0];
  if (has_script_text(script)) {
    return keep(name).map([](const Bytes&) {});
  }
  if (find_source(sources, script)) {
    return {};
  }
  if (!calls_function(script)) {
    const auto id = lower(name);
    if (const auto text = find(id)) {
      encode(ScriptSource{name, id, *text}, sources);
    }
    return {};
  }
  const auto function =
      cache().resolve_function(name) != nullptr ? Bytes(name) : cache().resolve_function_name(name);
  if (const auto* const library = cache().resolve_function(function)) {
    const bool may_write = std::ranges::any_of(library->content.functions, [&](const auto& one) {
      return one.name == function && !one.has("no-writes");
    });
    encode(ScriptSource{name, library->id, *library->text, function, may_write}, sources);
  }
  return {};
}

bool NodeScripts::prepare_load(ByteView text) {
  const auto id = keep(text);
  return id && meta_.raft().leader() != NodeId() && meta_.machine().scripts().find(*id) == nullptr;
}

// The other nodes get the script through the catalog, once that has a leader.
void NodeScripts::load(ByteView text, ReplyWriter& reply) {
  const auto id = keep(text);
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

void NodeScripts::answer(const Command& command, WallMs now, ReplyWriter& reply) {
  if (command.op == Op::kLibraries) {
    kv::list_libraries(command, {kv::Table(options_.kv.chunk_bytes), now, reply, cache()});
  } else if (command.op != Op::kKnowsScripts) {
    load(command.args[0], reply);
  } else if (command.has(kShowsText)) {
    const auto text = cache().resolve(command.args[0]);
    text ? reply.bulk(*text) : reply.error({ErrorCode::kNoScript, "No matching script."});
  } else {
    reply.array(command.args.size());
    for (const auto id : command.args) {
      reply.integer(cache().resolve(id) != nullptr ? 1 : 0);
    }
  }
}

}  // namespace kvorum::node
