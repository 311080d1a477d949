// For the scripts in log entries of release 0.2.0 (cluster version 5), which every replica runs:
// the commands and options that they cannot call. These lists are closed: a new command sets
// `since` in its row instead.
#pragma once

#include <fmt/format.h>

#include "model/calls.h"

namespace kvorum::kv::legacy {

// Whether it has an option that version 6 added to an older command.
inline bool has_version6_option(const Command& command) {
  const auto call = static_cast<Call>(command.number);
  switch (command.op) {
    case Op::kSet:
      return command.has(kIfEqual);
    case Op::kLoadLibrary:
    case Op::kLibraries:
      return command.number != 0;
    case Op::kCall:
      return call == Call::geosearchstore && command.has(kFromRadius);
    case Op::kAsk:
      return (call == Call::zrank || call == Call::zrevrank) && command.args.size() > 2;
    default:
      return false;
  }
}

inline bool is_forbidden_in_version5_scripts(const cmd::CommandSpec& spec) {
  constexpr ByteView kForbidden =
      " acl auth client command config discard exec flushall flushdb function hello info kv.at"
      " kv.conflicts kv.context kv.digest kv.dump kv.fault kv.if kv.keyspace kv.lead kv.level"
      " kv.once kv.ready kv.receipt kv.search kv.send kv.session kv.status kv.where latency multi"
      " quit randomkey reset script select slowlog unwatch wait watch ";
  return kForbidden.find(fmt::format(" {} ", spec.name)) != ByteView::npos;
}

// A script gets another error for a command that version 5 lacked than for one that it forbade.
inline bool is_unknown_to_version5(const cmd::CommandSpec& spec) {
  return spec.since >= kFirstNamedVersion ||
         (spec.script_id == 0 && !is_forbidden_in_version5_scripts(spec));
}

}  // namespace kvorum::kv::legacy
