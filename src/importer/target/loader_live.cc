// The part of Loader that writes to a database which clients are using.
#include <algorithm>
#include <random>
#include <utility>

#include "base/checksum.h"
#include "client/error_reply.h"
#include "importer/target/loader.h"
#include "importer/target/long_string.h"
#include "importer/target/restore_payload.h"

namespace kvorum::app::importer {
namespace {

// The TTL of a temporary key, which a killed import leaves behind.
constexpr ByteView kTemporaryKeySeconds = "86400";

// Writing such a value would delete the key.
bool has_no_elements_at(const rdb::Key& key, std::int64_t now_ms) {
  if (!key.info.has_field_ttls) {
    return key.info.elements == 0 && key.info.kind != rdb::Kind::kStream;
  }
  bool has_field = false;
  const auto note = [&](const rdb::Item& field) {
    has_field = has_field || field.deadline_ms == 0 || field.deadline_ms > now_ms;
  };
  return rdb::read_value(key.value, {.accepts_obsolete = true}, {.on_item = note}) && !has_field;
}

bool has_state_beyond_restore(const rdb::Key& key) {
  return has_idempotency(key) ||
         std::ranges::any_of(key.info.stream.groups, [](const rdb::Group& group) {
           return std::ranges::any_of(group.consumers, holds_released_entries);
         });
}

// RENAME needs both keys in one partition. The random part separates concurrent imports.
Bytes temporary_name_in(Slot slot) {
  const auto prefix = fmt::format("kvorum-import:{:08x}:", std::random_device()());
  for (std::uint64_t number = 0;; ++number) {
    if (auto name = prefix + std::to_string(number); slot_of(name) == slot) {
      return name;
    }
  }
}

// The replies of SET NX, RESTORE and RENAMENX.
bool says_key_exists(const wire::Reply& reply) {
  return reply.is_nil() || client::has_error_code(reply, ErrorCode::kBusyKey) ||
         (reply.type == wire::Reply::Type::kInteger && reply.integer == 0);
}

}  // namespace

Result<void> Loader::write_live(const rdb::Key& key, ByteView deadline, ByteView tag) {
  if (has_no_elements_at(key, target_.now_ms())) {
    counts_.expired += key.info.has_field_ttls ? 1 : 0;
    return {};
  }
  if (key.info.kind == rdb::Kind::kString && key.info.longest <= info_.max_value_bytes) {
    // RESTORE can make a string sparse, but only SET takes memcached flags.
    bool is_sent = false;
    const auto set = [&](const rdb::Item& item) {
      is_sent = !tag.empty() || !kv::is_smaller_in_pieces(item.name, kSparsePageBytes);
      if (is_sent) {
        prepare_set(key, item.name, deadline, tag);
        send_whole(key, live_.overwrites ? "" : "NX");
      }
    };
    if (const auto read = rdb::read_value(key.value, options_, {.on_item = set});
        !read || is_sent) {
      return read.transform([](const auto&) {});
    }
  }
  if (!tag.empty()) {
    return write_listed_pieces(key, deadline, tag, "it is too large for SET");
  }
  if (has_state_beyond_restore(key)) {
    return write_listed_pieces(key, deadline, tag,
                               "RESTORE would lose the state of XADD IDMP, XCFGSET or XNACK");
  }
  return restore_payload(key, live_.command_memory_bytes, options_)
      .and_then([&](const std::optional<Bytes>& payload) -> Result<void> {
        if (!payload) {
          return write_listed_pieces(key, deadline, tag, "it is too large for RESTORE");
        }
        request_.assign(
            {"RESTORE", key.name, deadline.empty() ? ByteView("0") : deadline, *payload, "ABSTTL"});
        send_whole(key, live_.overwrites ? "REPLACE" : "");
        return {};
      });
}

// Sends `request_`, with the option if there is one.
void Loader::send_whole(const rdb::Key& key, ByteView option) {
  if (!option.empty()) {
    request_.push_back(option);
  }
  target_.select(key.database);
  target_.send(request_,
               [this, database = key.database, name = Bytes(key.name)](const wire::Reply& reply) {
                 if (says_key_exists(reply)) {
                   live_.existing->add(database, name);
                   keep(database, name);
                 } else if (reply.is_error()) {
                   console_.omit(key_text(database, name), reply.text);
                 } else {
                   ++counts_.keys;
                 }
               });
}

// The key has a TTL from its first piece to its last. If it is deleted in between, the next piece
// creates it again without one, which PERSIST detects. Replies set `refusal` until the next drain.
Result<void> Loader::write_temporary(const rdb::Key& key, ByteView deadline, ByteView tag,
                                     std::string& refusal) {
  const auto note_error = [&refusal](const wire::Reply& reply) {
    if (reply.is_error() && refusal.empty()) {
      refusal = reply.text;
    }
  };
  const auto expect_key = [&refusal, note_error](const wire::Reply& reply) {
    note_error(reply);
    if (reply.integer == 0 && refusal.empty()) {
      refusal = "its temporary key was deleted or evicted; run the import again";
    }
  };
  bool is_first = true;
  target_.select(key.database);
  redirect([&](const rdb::Key&, Arguments request, const Target::OnReply&) {
    target_.send(request, note_error);
    if (std::exchange(is_first, false)) {
      target_.send({"EXPIRE", key.name, kTemporaryKeySeconds}, expect_key);
    }
  });
  auto written = write_key(key, "", tag);
  redirect(nullptr);
  target_.send({"PERSIST", key.name}, expect_key);
  if (!deadline.empty()) {
    target_.send({"PEXPIREAT", key.name, deadline}, note_error);
  }
  return written;
}

// The pieces go to a temporary key, so that they cannot mix with the writes of clients.
Result<void> Loader::write_listed_pieces(const rdb::Key& key, ByteView deadline, ByteView tag,
                                         ByteView reason) {
  const auto name = temporary_name_in(slot_of(key.name));
  auto temporary = key;
  temporary.name = name;
  unfinished_key_ = key_text(key.database, name);
  console_.print(fmt::format("loading in pieces: {}: {}; its temporary name is {}",
                             key_text(key.database, key.name), reason, name));
  std::string refusal;
  const auto written = write_temporary(temporary, deadline, tag, refusal);
  if (target_.drain() && written && refusal.empty()) {
    request_.assign({live_.overwrites ? "RENAME" : "RENAMENX", name, key.name});
    send_whole(key, "");
  } else if (!refusal.empty()) {
    omit(key, refusal);
  }
  return target_.call({"DEL", name}).and_then([&](const wire::Reply&) -> Result<void> {
    unfinished_key_.clear();
    return written;
  });
}

void Loader::keep(std::uint64_t database, ByteView name) {
  ++counts_.kept;
  console_.print("kept: " + key_text(database, name));
}

}  // namespace kvorum::app::importer
