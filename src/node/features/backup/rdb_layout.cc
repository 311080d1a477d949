#include "node/features/backup/rdb_layout.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "dynamo/merge/record.h"
#include "node/features/backup/format.h"
#include "node/replication/leaderless/merge_values.h"
#include "rdb/writer.h"

namespace kvorum::node {
namespace {

rdb::Kind rdb_kind_of(dynamo::ValueType type) {
  switch (type) {
    case dynamo::ValueType::kHash:
      return rdb::Kind::kHash;
    case dynamo::ValueType::kSet:
      return rdb::Kind::kSet;
    case dynamo::ValueType::kSortedSet:
      return rdb::Kind::kZset;
    default:
      return rdb::Kind::kString;
  }
}

void put_rdb_key_head(ByteView key, rdb::Kind kind, std::optional<WallMs> deadline,
                      ClockOffset offset, Bytes& out) {
  if (deadline) {
    put_fixed(out, rdb::Opcode::kDeadlineMs);
    put_fixed(out, offset.to_system(*deadline).value());
  }
  put_fixed(out, rdb::plain_encoding(kind));
  rdb::put_string(out, key);
}

// The file has one deadline per key, so it leaves out the parts that have expired by `now`.
void put_rdb_key(ByteView key, const dynamo::MergeRecord& record, WallMs now, ClockOffset offset,
                 Bytes& out) {
  const auto kind = rdb_kind_of(record.type());
  put_rdb_key_head(key, kind, record.deadline(), offset, out);
  Bytes storage;
  if (kind == rdb::Kind::kString) {
    rdb::put_string(out, text_of(record.find({}, now).value_or(dynamo::ElementValue()), storage));
    return;
  }
  record.read_at(now);
  rdb::put_length(out, record.size());
  record.each([&](ByteView name, const dynamo::ElementValue& value) {
    if (kind == rdb::Kind::kZset) {
      rdb::put_item(out, kind, {.name = name, .score = score_of(value)});
    } else {
      rdb::put_item(out, kind, {.name = name, .value = text_of(value, storage)});
    }
  });
}

bool has_several_ttls(const dynamo::MergeRecord& record, WallMs now) {
  const auto is_earlier = [&](WallMs part) { return part > now && part != record.deadline(); };
  return std::ranges::any_of(record.deadlines(), is_earlier);
}

// The row has only live siblings, and at least one.
const dynamo::Sibling& newest_sibling(const dynamo::Row& row) {
  return *std::ranges::max_element(row.siblings, [](const auto& a, const auto& b) {
    return std::tie(a.stamp, a.dot) < std::tie(b.stamp, b.dot);
  });
}

bool is_exported_by_default(const Keyspace& keyspace) {
  return keyspace.is_database() &&
         (!keyspace.leaderless() || keyspace.conflict == Conflict::kMerge);
}

bool may_have_keys(const Keyspace& keyspace,
                   const std::map<PartitionId, CapturedPartition>& captured) {
  return keyspace.leaderless() || std::ranges::any_of(captured, [&keyspace](const auto& entry) {
           return keyspace.has(entry.first) && entry.second.keys > 0;
         });
}

DatabaseNumbers::const_iterator find_number(const DatabaseNumbers& numbers, std::uint32_t number) {
  return std::ranges::find(numbers, number, &DatabaseNumbers::value_type::second);
}

}  // namespace

Result<void> add_database_number(const KeyspaceTable& keyspaces, ByteView mapping,
                                 DatabaseNumbers& numbers) {
  const auto equals = mapping.rfind('=');
  const auto number = equals == ByteView::npos
                          ? std::nullopt
                          : parse_number<std::int32_t>(mapping.substr(equals + 1));
  if (!number || *number < 0) {
    return fail(ErrorCode::kGeneric, "{} must have the form KEYSPACE=NUMBER, such as orders=5",
                shown(mapping));
  }
  const auto* keyspace = keyspaces.find(mapping.substr(0, equals));
  if (keyspace == nullptr) {
    return fail(ErrorCode::kGeneric, "there is no keyspace {}", shown(mapping.substr(0, equals)));
  }
  if (numbers.contains(keyspace->name)) {
    return fail(ErrorCode::kGeneric, "keyspace '{}' is mapped twice", keyspace->name);
  }
  const auto database = static_cast<std::uint32_t>(*number);
  if (const auto other = find_number(numbers, database); other != numbers.end()) {
    return fail(ErrorCode::kGeneric, "keyspaces '{}' and '{}' are both mapped to database {}",
                other->first, keyspace->name, database);
  }
  numbers.emplace(keyspace->name, database);
  return {};
}

Result<RdbLayout> RdbLayout::plan(const KeyspaceTable& keyspaces, const DatabaseNumbers& requested,
                                  const std::map<PartitionId, CapturedPartition>& captured) {
  if (const auto* main = keyspaces.find(KeyspaceId(0));
      requested.empty() && main != nullptr && !is_exported_by_default(*main)) {
    return fail(ErrorCode::kRefused,
                "a leaderless keyspace cannot be exported as an RDB file unless it has "
                "conflict=merge, or you name it: kvorum export --map-db main=0");
  }
  for (const auto& [name, number] : requested) {
    if (keyspaces.find(name) == nullptr) {
      return fail(ErrorCode::kRefused, "keyspace '{}' has been dropped", name);
    }
  }
  RdbLayout layout;
  layout.numbers_ = requested;
  for (const auto& keyspace : keyspaces.keyspaces) {
    if (requested.contains(keyspace.name)) {
      continue;
    }
    if (!is_exported_by_default(keyspace)) {
      if (keyspace.leaderless()) {
        layout.probed_.insert(keyspace.name);
      } else if (may_have_keys(keyspace, captured)) {
        put_omitted_keyspace(keyspace.name, layout.omissions_);
      }
    } else if (const auto rival = find_number(requested, keyspace.id.value());
               rival == requested.end()) {
      layout.numbers_.emplace(keyspace.name, keyspace.id.value());
    } else if (may_have_keys(keyspace, captured)) {
      return fail(ErrorCode::kRefused,
                  "database {} is in use by '{}': map '{}' to another number, or map '{}' too",
                  rival->second, keyspace.name, rival->first, keyspace.name);
    }
  }
  layout.keyspaces_ = keyspaces;
  std::erase_if(layout.keyspaces_.keyspaces, [&layout](const Keyspace& keyspace) {
    return !layout.numbers_.contains(keyspace.name);
  });
  for (const auto& keyspace : layout.keyspaces_.keyspaces) {
    if (keyspace.importing) {
      const auto text = fmt::format("keyspace '{}' has an unfinished import", keyspace.name);
      put_rdb_warning(text + ", so it may lack keys, and its TTLs are thousands of years too long",
                      layout.omissions_);
    }
  }
  for (const auto& [id, partition] : captured) {
    const auto* keyspace = layout.keyspace_of(id);
    if (keyspace != nullptr && partition.keys > 0) {
      layout.ordered_keys_[layout.numbers_.at(keyspace->name)] += partition.keys;
    }
    if (keyspace != nullptr && partition.feed_key) {
      rdb::put_property(layout.omissions_, Bytes(rdb::kOmittedFeedProperty) + *partition.feed_key);
    }
  }
  return layout;
}

Bytes RdbLayout::header(const kv::Scripts& catalog) const {
  Bytes out(rdb::kFileSignature);
  out += omissions_;
  for (const auto& [database, keys] : ordered_keys_) {
    rdb::put_property(out, fmt::format("{}{}={}", rdb::kKeyCountProperty, database, keys));
  }
  for (const auto& [name, library] : catalog.resolve_libraries()) {
    put_fixed(out, rdb::Opcode::kLibrary);
    rdb::put_string(out, *library->text);
  }
  return out;
}

const Keyspace* RdbLayout::keyspace_of(PartitionId partition) const {
  const auto& all = keyspaces_.keyspaces;
  const auto found =
      std::ranges::find_if(all, [partition](const Keyspace& one) { return one.has(partition); });
  return found == all.end() ? nullptr : &*found;
}

std::optional<Bytes> RdbLayout::partition_header(PartitionId partition) const {
  const auto* keyspace = keyspace_of(partition);
  if (keyspace == nullptr) {
    return std::nullopt;
  }
  Bytes out;
  put_fixed(out, rdb::Opcode::kDatabase);
  rdb::put_length(out, numbers_.at(keyspace->name));
  return out;
}

Result<void> RdbLayout::put_keys(PartitionId partition, ByteView records, WallMs system_time,
                                 ClockOffset offset, Bytes& out, bool with_tags) {
  const auto* keyspace = keyspace_of(partition);
  CHECK(keyspace != nullptr, "a partition was read that is not exported");
  const auto now = offset.to_log(system_time);
  dynamo::Row row;
  dynamo::MergeRecord record;
  const auto put_tag = [&](std::uint32_t tag) {
    if (with_tags) {
      put_rdb_tag(tag, out);
    } else if (tag != 0 && !std::exchange(has_omitted_flags_, true)) {
      Bytes property;
      rdb::put_property(property, rdb::kOmittedFlagsProperty);
      out.insert(0, property);
    }
  };
  const bool whole = each_record(records, [&](ByteView key, ByteView value) {
    Reader reader(value);
    if (!decode(reader, row) || row.siblings.empty()) {
      return false;
    }
    if (keyspace->conflict != Conflict::kMerge) {
      const auto& newest = newest_sibling(row);
      put_tag(newest.tag);
      put_rdb_key_head(key, rdb::Kind::kString, newest.deadline, offset, out);
      rdb::put_string(out, newest.value);
      if (row.siblings.size() > 1) {
        ++keys_with_siblings_[keyspace->name];
      }
    } else if (!record.load(row)) {
      return false;
    } else if (record.type() != dynamo::ValueType::kNone) {
      if (rdb_kind_of(record.type()) == rdb::Kind::kString) {
        put_tag(record.find({}, now).value_or(dynamo::ElementValue()).tag);
      }
      put_rdb_key(key, record, now, offset, out);
      if (has_several_ttls(record, now)) {
        ++keys_with_several_ttls_[keyspace->name];
      }
    }
    return true;
  });
  return whole ? Result<void>() : fail(ErrorCode::kCorrupt, "a replica sent a malformed record");
}

std::vector<std::string> RdbLayout::warnings() const {
  std::vector<std::string> texts;
  texts.reserve(keys_with_siblings_.size() + keys_with_several_ttls_.size());
  for (const auto& [name, keys] : keys_with_siblings_) {
    texts.push_back(
        fmt::format("keyspace '{}' has {} {} with siblings, of which only the newest is exported",
                    name, keys, keys == 1 ? "key" : "keys"));
  }
  for (const auto& [name, keys] : keys_with_several_ttls_) {
    texts.push_back(fmt::format(
        "keyspace '{}' has {} {} with several TTLs, of which only the longest is exported", name,
        keys, keys == 1 ? "key" : "keys"));
  }
  return texts;
}

void put_omitted_keyspace(ByteView name, Bytes& out) {
  rdb::put_property(out, Bytes(rdb::kOmittedProperty).append(name));
}

void put_rdb_tag(std::uint32_t tag, Bytes& out) {
  if (tag != 0) {
    rdb::put_property(out, kRdbTagProperty, std::to_string(tag));
  }
}

void put_rdb_warning(ByteView text, Bytes& out) {
  rdb::put_property(out, rdb::kWarningProperty, text);
}

}  // namespace kvorum::node
