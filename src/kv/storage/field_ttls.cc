#include "kv/storage/field_ttls.h"

#include <algorithm>

#include "base/big_endian.h"
#include "base/fiber.h"
#include "kv/storage/sorted_chunks.h"
#include "kv/storage/table.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kByDeadlineHead = 1 + sizeof(std::uint64_t);

Bytes deadline_bytes(WallMs deadline) {
  Bytes bytes;
  put_big_endian(bytes, static_cast<std::uint64_t>(deadline.value()));
  return bytes;
}

WallMs deadline_in(ByteView bytes) {
  return WallMs(static_cast<std::int64_t>(big_endian<std::uint64_t>(bytes)));
}

Bytes by_deadline(ByteView deadline, ByteView field) {
  return std::move(Bytes("d").append(deadline).append(field));
}

Bytes by_field(ByteView field) { return std::move(Bytes("f").append(field)); }

void remove_fields(Table& table, const Spot& spot, const std::vector<Bytes>& fields,
                   Version version) {
  auto& hash = table.change(spot);
  for (const auto& field : fields) {
    const auto found = hash.find(field);
    found ? hash.erase(*found) : FieldTtls::set(hash, field, std::nullopt);
  }
  table.changed(spot, version);
  const bool is_empty = hash.size() == 0;
  if (is_empty) {
    table.erase(table.look(spot.ref));
  }
  if (auto* listener = table.listener()) {
    listener->on_event({kHashEvents, "hexpired", spot.ref.key});
    if (is_empty) {
      listener->on_event({kGenericEvents, "del", spot.ref.key});
    }
  }
}

}  // namespace

std::optional<WallMs> FieldTtls::of(ByteView field) const {
  const auto found = empty() ? std::nullopt : sorted_chunks::find(*map_, by_field(field));
  return found ? std::optional(deadline_in(*found)) : std::nullopt;
}

WallMs FieldTtls::earliest() const {
  const Fiber::NoYield no_yield;
  const auto first = map_->first_name();
  // A trial that meets cold chunks can remove one record of a field without the other.
  return first.starts_with('d') ? deadline_in(first.substr(1)) : WallMs(kMaxFieldDeadlineMs);
}

std::vector<Bytes> FieldTtls::due(WallMs now, std::size_t limit) const {
  const auto later = by_deadline(deadline_bytes(WallMs(now.value() + 1)), {});
  std::vector<Bytes> fields;
  sorted_chunks::each(
      *map_, {0, std::min(sorted_chunks::rank(*map_, later), limit)},
      [&fields](const Element& record) {
        fields.emplace_back(record.name.substr(std::min(kByDeadlineHead, record.name.size())));
      });
  return fields;
}

void FieldTtls::set(Large& hash, ByteView field, std::optional<WallMs> deadline) {
  auto& map = hash.names_;
  if (!deadline && map.size() == 0) {
    return;
  }
  const auto bytes = deadline ? deadline_bytes(*deadline) : Bytes();
  const auto before = deadline ? sorted_chunks::put(map, by_field(field), bytes)
                               : sorted_chunks::erase(map, by_field(field));
  if (before == bytes) {
    return;
  }
  if (before && deadline) {
    sorted_chunks::replace_name(map, by_deadline(*before, field), by_deadline(bytes, field));
  } else if (before) {
    sorted_chunks::erase(map, by_deadline(*before, field));
  } else if (deadline) {
    sorted_chunks::put(map, by_deadline(bytes, field), {});
  }
}

void expire_fields(Table& table, WallMs now, Version version) {
  auto left = kMaxFieldsExpiredPerEntry;
  for (const auto& key : table.expiring_hashes().due_keys(now, left)) {
    if (left == 0) {
      return;
    }
    const auto spot = table.look(key);
    const auto fields = FieldTtls(table.large(*spot.row)).due(now, left);
    left -= fields.size();
    remove_fields(table, spot, fields, version);
  }
}

bool expire_named_fields(Table& table, const Spot& spot, std::span<const ByteView> names,
                         WallMs now, Version version) {
  const FieldTtls ttls(table.large(*spot.row));
  if (ttls.empty() || ttls.earliest() > now) {
    return false;
  }
  std::vector<Bytes> fields;
  for (const auto name : names) {
    if (const auto deadline = ttls.of(name); deadline && *deadline <= now) {
      fields.emplace_back(name);
    }
  }
  if (!fields.empty()) {
    remove_fields(table, spot, fields, version);
  }
  return !fields.empty();
}

}  // namespace kvorum::kv
