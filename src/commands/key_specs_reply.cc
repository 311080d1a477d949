#include "commands/key_specs_reply.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <utility>

#include "base/ascii.h"

namespace kvorum::node {
namespace {

using cmd::KeySpec;

// `names` are between blanks.
bool is_named_in(ByteView names, const cmd::CommandSpec& command) {
  return names.find(fmt::format(" {} ", command.name)) != ByteView::npos;
}

// What a write does to the values of the keys of one key spec.
struct KeyChange {
  ByteView mode;
  ByteView operation;
};

KeyChange key_change(const cmd::CommandSpec& command, std::size_t index) {
  using Kind = cmd::Events::Kind;
  constexpr ByteView kOnlyAdd =
      " append hsetnx linsert lpush lpushx msetnx pfadd pfmerge renamenx rpush rpushx sadd setnx "
      "xgroup|create xgroup|createconsumer ";
  const auto& behavior = command.behavior;
  const auto kind = behavior.events.kind;
  const ByteView operation = is_named_in(kOnlyAdd, command) ? "insert" : "update";
  if (kind == Kind::kDeletes && command.exact_keys()[index].use == cmd::kWrites) {
    return {"RM", "delete"};
  }
  if (kind == Kind::kMovesElement || kind == Kind::kMovesMember) {
    return {"RW", index == 0 ? "delete" : "insert"};
  }
  if (kind == Kind::kRenames) {
    return index == 0 ? KeyChange{"RW", "delete"} : KeyChange{"OW", operation};
  }
  if (kind == Kind::kStores || kind == Kind::kRecreates || kind == Kind::kSetsString) {
    return {"OW", operation};
  }
  const bool sets_ttl = kind == Kind::kChangesTtl || command.name.find("expire") != ByteView::npos;
  const bool removes =
      (behavior.frees == cmd::Frees::kYes && !sets_ttl && command.name != "xack") ||
      is_named_in(" xautoclaim xgroup|delconsumer xgroup|destroy ", command);
  return {"RW", removes ? "delete" : operation};
}

bool has_any_word(std::span<const ByteView> args, std::initializer_list<ByteView> words) {
  return std::ranges::any_of(args, [words](ByteView arg) {
    return std::ranges::any_of(words, [arg](ByteView word) { return same_word(arg, word); });
  });
}

using SearchFields = std::initializer_list<std::pair<ByteView, std::int64_t>>;

// The value of begin_search or find_keys, if it has only numbers.
void reply_key_search(ByteView type, SearchFields fields, ReplyWriter& reply) {
  reply.map(2);
  reply.bulk("type");
  reply.bulk(type);
  reply.bulk("spec");
  reply.map(fields.size());
  for (const auto& [name, value] : fields) {
    reply.bulk(name);
    reply.integer(value);
  }
}

void reply_begin_search(KeySpec spec, ReplyWriter& reply) {
  if (spec.kind == KeySpec::Kind::kSortOptions) {
    reply_key_search("unknown", {}, reply);
  } else if (spec.kind == KeySpec::Kind::kStreams) {
    reply.map(2);
    for (const ByteView word : {"type", "keyword", "spec"}) {
      reply.bulk(word);
    }
    reply.map(2);
    for (const ByteView word : {"keyword", "STREAMS", "startfrom"}) {
      reply.bulk(word);
    }
    reply.integer(spec.position);
  } else {
    reply_key_search("index", {{"index", spec.position}}, reply);
  }
}

void reply_find_keys(KeySpec spec, ReplyWriter& reply) {
  using Kind = KeySpec::Kind;
  if (spec.kind == Kind::kSortOptions) {
    reply_key_search("unknown", {}, reply);
  } else if (spec.kind == Kind::kCounted) {
    reply_key_search("keynum", {{"keynumidx", 0}, {"firstkey", 1}, {"keystep", spec.step}}, reply);
  } else {
    const bool streams = spec.kind == Kind::kStreams;
    const int last = streams || spec.kind == Kind::kRest ? -1 - spec.trailing : 0;
    reply_key_search(
        "range", {{"lastkey", last}, {"keystep", spec.step}, {"limit", streams ? 2 : 0}}, reply);
  }
}

void reply_key_spec(KeySpec spec, const KeyFlags& flags, ReplyWriter& reply) {
  reply.map(3);
  reply.bulk("flags");
  reply_key_flags(flags, reply);
  reply.bulk("begin_search");
  reply_begin_search(spec, reply);
  reply.bulk("find_keys");
  reply_find_keys(spec, reply);
}

}  // namespace

KeyFlags key_flags(const cmd::CommandSpec& command, std::size_t index,
                   std::span<const ByteView> request) {
  const auto& spec = command.exact_keys()[index];
  bool reads = (spec.use & cmd::kReads) != 0 || spec.kind == KeySpec::Kind::kSortOptions;
  bool writes = (spec.use & cmd::kWrites) != 0;
  const bool is_set = command.name == "set";
  const bool is_bitfield = command.name == "bitfield";
  if ((is_set || is_bitfield) && request.empty()) {
    return {"RW", "access", "update", "variable_flags"};
  }
  if (is_set) {
    reads = has_any_word(request.subspan(3), {"GET", "IFEQ", "IFNE", "IFDEQ", "IFDNE"});
  } else if (is_bitfield) {
    reads = true;
    writes = has_any_word(request.subspan(2), {"SET", "INCRBY"});
  }
  if (!writes) {
    return reads ? KeyFlags{"RO", "access"} : KeyFlags{"RO"};
  }
  const auto [mode, operation] = key_change(command, index);
  return reads ? KeyFlags{"RW", "access", operation} : KeyFlags{mode, operation};
}

void reply_key_flags(const KeyFlags& flags, ReplyWriter& reply) {
  reply.array(flags.size());
  for (const auto flag : flags) {
    reply.status(flag);
  }
}

void reply_key_specs(const cmd::CommandSpec& command, ReplyWriter& reply) {
  std::vector<std::pair<KeySpec, KeyFlags>> specs;
  for (std::size_t i = 0; i < command.keys.size(); ++i) {
    const auto spec = command.exact_keys()[i];
    if (spec.position != 0) {
      specs.emplace_back(spec, key_flags(command, i));
    }
    if (spec.kind == KeySpec::Kind::kSortOptions && command.has(cmd::kWrite)) {
      specs.emplace_back(spec, sort_destination_flags());
    }
  }
  reply.array(specs.size());
  for (const auto& [spec, flags] : specs) {
    reply_key_spec(spec, flags, reply);
  }
}

// There are no tips for routing, because the ordinary port needs none.
void reply_tips(const cmd::CommandSpec& command, ReplyWriter& reply) {
  constexpr ByteView kVaries =
      " client|info client|list dump function|stats hpttl hrandfield hscan httl info lastsave "
      "latency|doctor latency|histogram latency|history latency|latest memory|doctor memory|stats "
      "object|encoding object|freq object|idletime object|refcount pttl randomkey scan slowlog|get "
      "slowlog|len spop srandmember sscan time ttl xadd xautoclaim xclaim xinfo|consumers xpending "
      "xtrim zrandmember zscan ";
  constexpr ByteView kOrderVaries =
      " command command|docs command|info command|list function|list hgetall hkeys hvals keys "
      "module|list sdiff sinter smembers sunion ";
  const bool varies = is_named_in(kVaries, command);
  if (!varies && !is_named_in(kOrderVaries, command)) {
    reply.array(0);
    return;
  }
  reply.array(1);
  reply.bulk(varies ? "nondeterministic_output" : "nondeterministic_output_order");
}

}  // namespace kvorum::node
