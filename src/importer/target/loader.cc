#include "importer/target/loader.h"

#include <algorithm>
#include <utility>

#include "base/shown_text.h"
#include "importer/target/long_string.h"
#include "kv/base/number.h"
#include "kv/storage/field_ttls.h"
#include "rdb/payload.h"
#include "rdb/stream_writer.h"

namespace kvorum::app::importer {
namespace {

// No command creates a pending entry whose stream entry was deleted, or sets a consumer's times. So
// the groups are restored first, as a stream without entries.
Bytes groups_payload(const std::vector<rdb::Group>& groups) {
  constexpr auto kEncoding = rdb::Encoding::kStreamWithActiveTimes;
  Bytes payload;
  put_fixed(payload, kEncoding);
  rdb::StreamWriter(payload, kEncoding).finish({.groups = groups});
  rdb::seal_payload(payload);
  return payload;
}

// Whether XCFGSET has changed a default.
bool has_limits(const rdb::Producers& producers) {
  return producers.max_seconds != rdb::Producers::kDefaultLimit ||
         producers.max_messages != rdb::Producers::kDefaultLimit;
}

}  // namespace

bool has_idempotency(const rdb::Key& key) {
  if (key.info.kind != rdb::Kind::kStream) {
    return false;
  }
  const auto producers = rdb::read_producers(key.value, {.accepts_obsolete = true});
  return producers && (!producers->messages.empty() || has_limits(*producers));
}

bool holds_released_entries(const rdb::Consumer& consumer) {
  return consumer.name.empty() && consumer.seen_ms == 0;
}

Result<void> Loader::load(const Dataset& dataset,
                          const std::function<bool(const rdb::Key&)>& is_wanted) {
  Bytes next_tag;
  const auto on_key = [&](const rdb::Key& key) {
    const auto tag = std::exchange(next_tag, {});
    if (is_wanted && !is_wanted(key)) {
      return Result<void>();
    }
    if (!sink_) {
      target_.begin_key(key.name);
    }
    return load_key(key, tag);
  };
  options_ = dataset.read_options(console_, "Importing");
  const rdb::FileVisitor visitor{
      .on_key = on_key,
      .on_library = [this](ByteView code) { load_library(code); },
      .on_property = [&next_tag](ByteView, ByteView tag) { next_tag = tag; }};
  const auto read = dataset.read(options_, visitor, std::bind_front(&Console::omit, &console_));
  const auto drained = target_.drain();
  return read ? drained : read;
}

void Loader::load_library(ByteView code) {
  const Bytes first_line(code.substr(0, code.find('\n')));
  target_.select_for_functions();
  target_.send({"FUNCTION", "LOAD", "REPLACE", code}, [this, first_line](const wire::Reply& reply) {
    if (reply.is_error()) {
      console_.omit("the library " + shown(first_line), reply.text);
    } else {
      ++counts_.libraries;
    }
  });
}

Result<void> Loader::load_key(const rdb::Key& key, ByteView tag) {
  if (key.deadline_ms && postponed_ == nullptr && *key.deadline_ms <= target_.now_ms()) {
    ++counts_.expired;
    return {};
  }
  if (live_.existing != nullptr && !live_.overwrites && live_.existing->contains(key)) {
    keep(key.database, key.name);
    return {};
  }
  if (const auto obstacle = info_.obstacle(key); !obstacle.empty()) {
    omit(key, obstacle);
    return {};
  }
  if (!key.info.unsupported.empty()) {
    omit(key, key.info.unsupported + "; the key is imported without them");
  }
  ++current_;
  const auto deadline = !key.deadline_ms ? ""
                        : postponed_ != nullptr
                            ? std::to_string(postponed_->postpone(key.database, *key.deadline_ms))
                            : std::to_string(*key.deadline_ms);
  return (live_.existing != nullptr ? write_live(key, deadline, tag)
                                    : write_key(key, deadline, tag))
      .and_then([this] { return target_.status(); });
}

Result<void> Loader::write_key(const rdb::Key& key, ByteView deadline, ByteView tag) {
  const auto kind = key.info.kind;
  auto written = kind == rdb::Kind::kString   ? write_string(key, deadline, tag)
                 : kind == rdb::Kind::kStream ? write_stream(key)
                                              : write_collection(key);
  if (kind != rdb::Kind::kString && !deadline.empty()) {
    send(key, {"PEXPIREAT", key.name, deadline});
  }
  return written;
}

void Loader::omit(const rdb::Key& key, const std::string& reason) {
  if (lists_omissions_) {
    console_.omit(key_text(key.database, key.name), reason);
  }
}

void Loader::send(const rdb::Key& key, Arguments request) {
  Target::OnReply on_reply = [this, number = current_, database = key.database,
                              name = Bytes(key.name)](const wire::Reply& reply) {
    counts_.keys += std::exchange(last_answered_, number) != number ? 1 : 0;
    if (reply.is_error() && std::exchange(last_refused_, number) != number) {
      --counts_.keys;
      console_.omit(key_text(database, name), "it is missing or incomplete: " + reply.text);
    }
  };
  if (sink_) {
    return sink_(key, request, std::move(on_reply));
  }
  target_.select(key.database);
  target_.send(request, std::move(on_reply));
}

void Loader::prepare_set(const rdb::Key& key, ByteView value, ByteView deadline, ByteView tag) {
  request_.assign({"SET", key.name, value});
  if (!tag.empty()) {
    request_.insert(request_.end(), {"TAG", tag});
  }
  if (!deadline.empty()) {
    request_.insert(request_.end(), {"PXAT", deadline});
  }
}

Result<void> Loader::write_string(const rdb::Key& key, ByteView deadline, ByteView tag) {
  const bool may_be_sparse = !info_.merging.contains(key.database);
  const auto write = [&](const rdb::Item& item) {
    if (item.name.size() > info_.max_value_bytes ||
        (may_be_sparse && kv::is_smaller_in_pieces(item.name, kSparsePageBytes))) {
      return write_long_string(key, item.name, deadline, tag);
    }
    prepare_set(key, item.name, deadline, tag);
    send(key, request_);
  };
  return rdb::read_value(key.value, options_, {.on_item = write}).transform([](const auto&) {});
}

void Loader::write_long_string(const rdb::Key& key, ByteView value, ByteView deadline,
                               ByteView tag) {
  if (!tag.empty()) {
    send(key, {"SET", key.name, "", "TAG", tag});
  }
  write_in_pieces(key.name, value, info_.max_value_bytes,
                  [&](Arguments request) { send(key, request); });
  if (!deadline.empty()) {
    send(key, {"PEXPIREAT", key.name, deadline});
  }
}

Result<void> Loader::write_collection(const rdb::Key& key) {
  const auto kind = key.info.kind;
  const ByteView command = kind == rdb::Kind::kList   ? "RPUSH"
                           : kind == rdb::Kind::kSet  ? "SADD"
                           : kind == rdb::Kind::kZset ? "ZADD"
                                                      : "HSET";
  const auto flush = [&] {
    send(key, batch_.after({command, key.name}));
    batch_.clear();
  };
  const auto add = [&](const rdb::Item& item) {
    if (item.deadline_ms != 0) {
      return write_field_with_ttl(key, item);
    }
    if (kind == rdb::Kind::kZset) {
      batch_.add(kv::format_shortest(item.score));
    }
    batch_.add(item.name);
    if (kind == rdb::Kind::kHash) {
      batch_.add(item.value);
    }
    if (batch_.is_full()) {
      flush();
    }
  };
  const auto read = rdb::read_value(key.value, options_, {.on_item = add});
  if (!batch_.empty()) {
    flush();
  }
  return read.transform([](const auto&) {});
}

void Loader::write_field_with_ttl(const rdb::Key& key, const rdb::Item& field) {
  if (live_.existing != nullptr && field.deadline_ms <= target_.now_ms()) {
    return;  // the first piece must create the temporary key
  }
  const auto deadline = postponed_ != nullptr
                            ? postponed_->postpone_field(key.database, field.deadline_ms)
                            : std::min(field.deadline_ms, kv::kMaxFieldDeadlineMs);
  send(key, {"HSETEX", key.name, "PXAT", std::to_string(deadline), "FIELDS", "1", field.name,
             field.value});
}

Result<void> Loader::write_stream(const rdb::Key& key) {
  const auto producers = rdb::read_producers(key.value, options_);
  if (!producers) {
    return std::unexpected(producers.error());
  }
  const auto& state = key.info.stream;
  if (!state.groups.empty() || key.info.elements == 0 || has_limits(*producers)) {
    send(key, {"RESTORE", key.name, "0", groups_payload(state.groups)});
  }
  if (has_limits(*producers)) {
    send(key, {"XCFGSET", key.name, "IDMP-DURATION", std::to_string(producers->max_seconds),
               "IDMP-MAXSIZE", std::to_string(producers->max_messages)});
  }
  for (const auto& group : state.groups) {
    release_pending(key, group);
  }
  return write_entries(key, *producers).transform([&] {
    send(key, {"XSETID", key.name, id_text(state.last_id), "ENTRIESADDED",
               std::to_string(state.entries_added), "MAXDELETEDID", id_text(state.max_deleted_id)});
  });
}

// RESTORE has given the entries that XNACK released to a consumer that the source does not have.
void Loader::release_pending(const rdb::Key& key, const rdb::Group& group) {
  for (const auto& consumer : group.consumers) {
    if (holds_released_entries(consumer)) {
      for (const auto& pending : consumer.pending) {
        send(key, {"XNACK", key.name, group.name, "FAIL", "IDS", "1", id_text(pending.id)});
      }
      send(key, {"XGROUP", "DELCONSUMER", key.name, group.name, ""});
    }
  }
}

// XIDMPRECORD needs the message's entry, so one that was deleted is added and deleted again. Before
// the first entry that is done with XTRIM, which leaves the largest deleted ID unchanged.
Result<void> Loader::write_entries(const rdb::Key& key, const rdb::Producers& producers) {
  auto next = producers.messages.begin();
  const auto end = producers.messages.end();
  bool is_empty = true;
  const auto record_next = [&](ByteView entry) {
    for (const auto& message : next->second) {
      send(key, {"XIDMPRECORD", key.name, message.producer, message.id, entry});
    }
    ++next;
  };
  const auto record_deleted = [&] {
    const auto entry = id_text(next->first);
    send(key, {"XADD", key.name, entry, "", ""});
    record_next(entry);
    is_empty ? send(key, {"XTRIM", key.name, "MAXLEN", "0"}) : send(key, {"XDEL", key.name, entry});
  };
  std::vector<ByteView> request;
  const auto add = [&](rdb::EntryId id, Arguments fields) {
    while (next != end && next->first < id) {
      record_deleted();
    }
    const auto text = id_text(id);
    request.assign({"XADD", key.name, text});
    request.insert(request.end(), fields.begin(), fields.end());
    send(key, request);
    is_empty = false;
    if (next != end && next->first == id) {
      record_next(text);
    }
  };
  return rdb::read_value(key.value, options_, {.on_entry = add}).transform([&](const auto&) {
    while (next != end) {
      record_deleted();
    }
  });
}

}  // namespace kvorum::app::importer
