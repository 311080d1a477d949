// Looks into log entries without applying them.
#pragma once

#include <deque>

#include "base/codec.h"
#include "kv/commands/opcodes.h"
#include "model/command.h"
#include "model/entry.h"
#include "node/replication/ordered/series.h"

namespace kvorum::history {

// Whether predicate(head, encoded commands) holds for one of the entry's runs.
template <class Predicate>
bool any_run(const Entry& entry, const Predicate& predicate) {
  Reader reader(entry.type == EntryType::kCommands ? ByteView(*entry.payload) : ByteView());
  while (const auto head = decode_run_head(reader)) {
    if (predicate(*head, reader.take(head->bytes))) {
      return true;
    }
  }
  return false;
}

template <class Predicate>
bool any_encoded_command(ByteView commands, const Predicate& predicate) {
  Reader reader(commands);
  Command command;
  while (!reader.rest().empty() && decode(reader, command)) {
    if (predicate(command)) {
      return true;
    }
  }
  return false;
}

// Whether the first entry is ready to be applied. If it begins a series, this joins that.
inline bool join_front(std::deque<Entry>& backlog) {
  if (backlog.empty() || node::is_series_open(backlog)) {
    return false;
  }
  node::join_series(backlog);
  return true;
}

}  // namespace kvorum::history
