// DUMP and RESTORE. Payloads have Redis' format. RESTORE also takes kvorum's earlier format
// (kv/legacy/dump_payload.h).
#include <limits>

#include "base/ascii.h"
#include "base/codec.h"
#include "kv/commands/call.h"
#include "kv/commands/dump/limits.h"
#include "kv/commands/dump/restore_flags.h"
#include "kv/legacy/dump_payload.h"
#include "kv/legacy/rules.h"
#include "kv/storage/string_value.h"
#include "kv/types/descriptor.h"
#include "rdb/payload.h"

namespace kvorum::kv::calls {
namespace {

Bytes rdb_payload(const Table& table, const Row& row) {
  const auto& descriptor = descriptor_of(row.type());
  const auto value = table.elements(row);
  constexpr std::size_t kFramingBytes = 32;
  Bytes payload;
  payload.reserve(row.value_size() + kFramingBytes);
  put_fixed(payload, descriptor.rdb_encoding(value));
  descriptor.write_rdb(payload, value, table.clock_offset());
  rdb::seal_payload(payload);
  return payload;
}

// DUMP reserves this too, so that it returns nothing that RESTORE would refuse. Strings within the
// value size limit need no reservation, because the memory limit is at least four times that.
bool reserve_restore(const CallStep& step, std::size_t elements, std::size_t bytes) {
  return reserve_memory(step.table,
                        {.working = elements * kWorkElementBytes + 2 * bytes, .output = bytes});
}

// These three return nothing after they have sent an error.
std::optional<RestoredValue> decode_legacy_payload(const CallStep& step, ByteView body) {
  const auto type = static_cast<Type>(body.front());
  const auto bytes = body.substr(1);
  if (type != Type::kString) {
    if (auto collection = legacy::read_collection(type, bytes)) {
      return std::move(*collection);
    }
    refuse(step, "Bad data format");
  } else if (bytes.size() > step.max_value_bytes &&
             !legacy::restores_strings_of_any_size(step.command)) {
    refuse(step, ErrorCode::kTooLong);
  } else {
    return Bytes(bytes);
  }
  return std::nullopt;
}

std::optional<RestoredValue> decode_rdb_payload(const CallStep& step,
                                                const rdb::EncodedValue& value) {
  const auto limit_kb = step.command.memory_limit_kb;
  const auto limit = limit_kb != 0 ? std::size_t{limit_kb} << 10 : kMaxPayloadBytes;
  const auto info = rdb::read_value(value, {.max_value_bytes = limit});
  if (!info && info.error().code == ErrorCode::kFormat && rdb::is_later_version(value.version)) {
    refuse(step, fmt::format("the payload has RDB version {}, and its {}", value.version,
                             info.error().detail));
  } else if (!info) {
    const bool names_setting = !legacy::omits_memory_setting(step.command);
    info.error().code == ErrorCode::kTooLong
        ? step.reply.error(over_memory_limit(limit, names_setting))
        : refuse(step, "Bad data format");
  } else if (!info->unsupported.empty()) {
    refuse(step, "kvorum does not support " + info->unsupported);
  } else if (info->longest > (info->kind == rdb::Kind::kString
                                  ? max_string_bytes(step.command, step.max_value_bytes)
                                  : step.max_value_bytes)) {
    refuse(step, ErrorCode::kTooLong);
  } else if ((info->kind == rdb::Kind::kString && info->longest <= step.max_value_bytes) ||
             reserve_restore(step, info->elements, info->bytes)) {
    const RdbInput input{value, *info, step.now,
                         !legacy::leaves_entries_read_unknown(step.command)};
    if (auto decoded = read_rdb_value(*step.target, input)) {
      return decoded;
    }
    refuse(step, "Bad data format");
  }
  return std::nullopt;
}

std::optional<RestoredValue> decode_payload(const CallStep& step, ByteView payload) {
  if (const auto body = legacy::open_payload(payload)) {
    return decode_legacy_payload(step, *body);
  }
  const auto zero =
      step.command.has(kOptionalChecksum) ? rdb::ZeroChecksum::kAccept : rdb::ZeroChecksum::kRefuse;
  const auto versions =
      step.command.has(kRestoresAllVersions) ? rdb::Versions::kAll : rdb::Versions::kOfOldRestore;
  if (const auto value = legacy::lacks_rdb_payloads(step.command)
                             ? std::nullopt
                             : rdb::open_payload(payload, zero, versions)) {
    return decode_rdb_payload(step, *value);
  }
  refuse(step, "DUMP payload version or checksum are wrong");
  return std::nullopt;
}

void put_restored_string(const CallStep& step, const Spot& spot, ByteView text,
                         std::optional<WallMs> deadline) {
  auto& table = *step.target;
  const bool is_sparse = (text.size() > step.max_value_bytes &&
                          makes_sparse(table, step.command, 0, {0, text.size()})) ||
                         (!legacy::restores_strings_dense(step.command) &&
                          is_smaller_in_pieces(text, table.page_bytes()));
  if (!is_sparse) {
    return table.put(spot, text, step.version, deadline);
  }
  auto pages = SparseString::make(table);
  SparseString::write(pages, table.page_bytes(), 0, text);
  table.put(spot, std::move(pages), step.version, deadline);
}

struct RestoreOptions {
  bool replaces = false;
  bool absolute = false;
};

// Nothing: that was answered.
std::optional<RestoreOptions> restore_options(const CallStep& step) {
  RestoreOptions options;
  for (std::size_t i = 3; i < step.count(); ++i) {
    const bool idle = same_word(step.arg(i), "IDLETIME");
    if (same_word(step.arg(i), "REPLACE")) {
      options.replaces = true;
    } else if (same_word(step.arg(i), "ABSTTL")) {
      options.absolute = true;
    } else if ((idle || same_word(step.arg(i), "FREQ")) && i + 1 < step.count()) {
      const auto number = integer(step, ++i);
      if (!number) {
        return std::nullopt;
      }
      if (*number < 0 || (!idle && *number > 255)) {
        refuse(step, idle ? "Invalid IDLETIME value, must be >= 0"
                          : "Invalid FREQ value, must be >= 0 and <= 255");
        return std::nullopt;
      }
    } else {
      refuse(step, ErrorCode::kSyntax);
      return std::nullopt;
    }
  }
  return options;
}

}  // namespace

void dump(const CallStep& step) {
  const auto* row = step.table.find(step.arg(0));
  if (row == nullptr) {
    return step.reply.nil();
  }
  const bool is_legacy =
      legacy::lacks_rdb_payloads(step.command) && legacy::has_payload(row->type());
  const auto payload =
      is_legacy ? legacy::make_payload(step.table, *row) : rdb_payload(step.table, *row);
  if (!is_legacy && payload.size() > kMaxPayloadBytes) {
    return refuse(step, fmt::format("the payload would exceed {} bytes", kMaxPayloadBytes));
  }
  if (is_legacy || (row->type() == Type::kString && !SparseString::of(step.table, row)) ||
      reserve_restore(step, step.table.elements(*row).size(),
                      std::max(payload.size(), step.table.value_bytes(*row)))) {
    work::charge_bytes(payload.size());
    step.reply.bulk(payload);
  }
}

void restore(const CallStep& step) {
  const auto options = restore_options(step);
  if (!options) {
    return;
  }
  const auto spot = step.target->look(step.arg(0));
  if (spot.row != nullptr && !options->replaces) {
    return step.reply.error({ErrorCode::kBusyKey, {}});
  }
  const auto ttl = integer(step, 1);
  if (!ttl) {
    return;
  }
  if (*ttl < 0 || *ttl > std::numeric_limits<std::int64_t>::max() / 2) {
    return refuse(step, "Invalid TTL value, must be >= 0");
  }
  auto value = decode_payload(step, step.arg(2));
  if (!value) {
    return;
  }
  const auto deadline =
      options->absolute ? step.table.clock_offset().to_log(WallMs(*ttl)) : step.now + *ttl;
  const auto lives = *ttl > 0 ? std::optional(deadline) : std::nullopt;
  if (*ttl > 0 && deadline <= step.now) {
    erase(step, step.arg(0));
  } else if (auto* large = std::get_if<Large>(&*value)) {
    step.target->put(spot, std::move(*large), step.version, lives);
  } else if (const auto* text = std::get_if<Bytes>(&*value)) {
    put_restored_string(step, spot, *text, lives);
  } else if (!replace(step, step.arg(0), std::get<Packed>(*value), lives)) {
    return;
  }
  step.reply.status("OK");
}

}  // namespace kvorum::kv::calls
