#include "rdb/value_reader.h"

#include <charconv>
#include <cmath>
#include <utility>

#include "rdb/bitmap.h"
#include "rdb/cells.h"
#include "rdb/stream_reader.h"

namespace kvorum::rdb {
namespace {

// NaN if it is not a number.
double parse_score(ByteView text) {
  double score = 0;
  const auto* const end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data(), end, score);
  return parsed.ec == std::errc() && parsed.ptr == end ? score : NAN;
}

class ValueReader {
 public:
  ValueReader(Input& input, const Visitor& visitor, const HashTemplates* templates)
      : in_(input), visitor_(visitor), templates_(templates) {}

  ValueInfo read(Encoding encoding, unsigned version) && {
    // Redis and Valkey assign the numbers from 22 on independently.
    const bool is_own = encoding < Encoding::kValkeyHashWithTtls ||
                        (encoding == Encoding::kValkeyHashWithTtls) == is_valkey(version);
    const bool is_read =
        (is_own && (read_plain(encoding) || read_packed(encoding) || read_other(encoding))) ||
        (has_hash_templates(version) && read_templated(encoding)) ||
        (has_bitmaps(version) && read_bitmap_or_set(encoding)) ||
        (has_path_hashes(version) && encoding == Encoding::kValkeyPathHash && skip_path_hash()) ||
        (in_.accepts_obsolete() && read_obsolete(encoding, version));
    if (!is_read) {
      in_.stop({ErrorCode::kFormat,
                fmt::format("record type {} is unknown", static_cast<unsigned>(encoding))});
    }
    return std::move(info_);
  }

 private:
  // These six return false if the encoding is not one of theirs.
  bool read_plain(Encoding encoding) {
    switch (encoding) {
      case Encoding::kList:
      case Encoding::kSet:
        return repeat(encoding == Encoding::kList ? Kind::kList : Kind::kSet,
                      [this] { emit({in_.string(name_)}); });
      case Encoding::kZset:
        return repeat(Kind::kZset, [this] { emit({in_.string(name_), {}, in_.fixed<double>()}); });
      case Encoding::kZsetWithTextScores:
        return repeat(Kind::kZset, [this] { emit({in_.string(name_), {}, read_text_score()}); });
      case Encoding::kHash:
        return repeat(Kind::kHash, [this] { emit({in_.string(name_), in_.string(value_)}); });
      case Encoding::kHashWithTtls:
        return repeat(Kind::kHash, [this, earliest = in_.fixed<std::uint64_t>()] {
          const auto offset = in_.length();  // 1 is the earliest deadline, 0 is none
          const auto deadline = static_cast<std::int64_t>(offset == 0 ? 0 : earliest + offset - 1);
          emit({in_.string(name_), in_.string(value_), 0, deadline});
        });
      case Encoding::kValkeyHashWithTtls:
        return repeat(Kind::kHash, [this] {
          Item item{in_.string(name_), in_.string(value_), 0, in_.fixed<std::int64_t>()};
          item.deadline_ms = item.deadline_ms == -1 ? 0 : item.deadline_ms;
          emit(item);
        });
      default:
        return false;
    }
  }

  bool read_packed(Encoding encoding) {
    switch (encoding) {
      case Encoding::kListZiplist:
        return read_cells(Kind::kList, Layout::kZiplist);
      case Encoding::kListOfZiplists:
        return repeat(Kind::kList, [this] { read_cells(Kind::kList, Layout::kZiplist); });
      case Encoding::kListOfListpacks:
        return repeat(Kind::kList, [this] { read_list_node(); });
      case Encoding::kSetIntset:
        return read_cells(Kind::kSet, Layout::kIntset);
      case Encoding::kSetListpack:
        return read_cells(Kind::kSet, Layout::kListpack);
      case Encoding::kZsetZiplist:
        return read_cells(Kind::kZset, Layout::kZiplist);
      case Encoding::kZsetListpack:
        return read_cells(Kind::kZset, Layout::kListpack);
      case Encoding::kHashZiplist:
        return read_cells(Kind::kHash, Layout::kZiplist);
      case Encoding::kHashListpack:
        return read_cells(Kind::kHash, Layout::kListpack);
      case Encoding::kHashListpackWithTtls:
        in_.fixed<std::int64_t>();  // the earliest deadline
        return read_cells(Kind::kHash, Layout::kListpack, true);
      default:
        return false;
    }
  }

  bool read_other(Encoding encoding) {
    switch (encoding) {
      case Encoding::kString:
        read_string();
        return true;
      case Encoding::kStream:
      case Encoding::kStreamWithCounters:
      case Encoding::kStreamWithActiveTimes:
      case Encoding::kStreamWithProducers:
      case Encoding::kStreamWithReleased:
        info_ = read_stream(in_, encoding, visitor_);
        return true;
      case Encoding::kModule:
        info_.kind = Kind::kForeign;
        info_.unsupported = "the module type " + skip_module_data(in_);
        return true;
      case Encoding::kArray:
        skip_array();
        return true;
      default:
        return false;
    }
  }

  bool read_templated(Encoding encoding) {
    switch (encoding) {
      case Encoding::kHashWithNames:
        return read_values(read_own_names(), nullptr);
      case Encoding::kHashOfTemplate:
        return read_values(find_template(in_.length()), nullptr);
      case Encoding::kHashListpackWithNames: {
        const auto names = read_own_names();
        CellReader cells(in_, Layout::kListpack);
        cells.next();  // the ID that the template had in its server
        return read_values(names, &cells);
      }
      case Encoding::kHashListpackOfTemplate: {
        CellReader cells(in_, Layout::kListpack);
        return read_values(find_template(static_cast<std::uint64_t>(cells.next_number())), &cells);
      }
      default:
        return false;
    }
  }

  bool read_bitmap_or_set(Encoding encoding) {
    switch (encoding) {
      case Encoding::kBitmap:
        read_bitmap();
        return true;
      case Encoding::kSetListpackWithTtls:
        info_.kind = Kind::kSet;
        in_.fixed<std::int64_t>();  // the earliest deadline
        for (CellReader cells(in_, Layout::kListpack); cells.has_more();) {
          const auto member = cells.next();
          emit_member(member.text(), cells.next_number() != 0);
        }
        return true;
      case Encoding::kSetWithTtls:
        in_.fixed<std::int64_t>();
        return repeat(Kind::kSet, [this] {
          const bool has_ttl = in_.length() != 0;
          emit_member(in_.string(name_), has_ttl);
        });
      default:
        return false;
    }
  }

  void emit_member(ByteView member, bool has_ttl) {
    if (has_ttl && info_.unsupported.empty()) {
      info_.unsupported = "the TTLs of set members";
    }
    emit({member});
  }

  // A compressed bitmap becomes a string.
  void read_bitmap() {
    constexpr std::uint64_t kMaxStringBytes = std::uint64_t{512} << 20;
    const auto size = in_.length();
    if (size > kMaxStringBytes) {
      in_.skip_string();
      info_.kind = Kind::kForeign;
      info_.unsupported = "bitmaps above 512 MB";
      return;
    }
    const auto compressed = in_.string(value_);
    info_.elements = 1;
    in_.count(info_, size);
    if (!in_.ok()) {
      return;
    }
    if (!expand_bitmap(compressed, size, visitor_.on_item ? &name_ : nullptr)) {
      in_.reject("a bitmap is malformed");
    } else if (visitor_.on_item) {
      visitor_.on_item({name_});
    }
  }

  bool skip_path_hash() {
    info_.unsupported = "the path hash type";
    return repeat(Kind::kForeign, [this] {
      in_.skip_string();  // the path
      for (auto fields = in_.length(); fields > 0 && in_.ok(); --fields) {
        in_.skip_string();
        in_.skip_string();
      }
    });
  }

  bool read_obsolete(Encoding encoding, unsigned version) {
    // In older versions, the numbers of the previews can only be those of a fork's own types.
    constexpr unsigned kPreviewVersion = 12;
    if (encoding != Encoding::kHashZipmap && version < kPreviewVersion) {
      return false;
    }
    switch (encoding) {
      case Encoding::kHashZipmap:
        read_zipmap();
        return true;
      case Encoding::kValkeyHashWithTtls:
        return repeat(Kind::kHash, [this] {
          const auto deadline = static_cast<std::int64_t>(in_.length());
          emit({in_.string(name_), in_.string(value_), 0, deadline});
        });
      case Encoding::kPreviewHashListpackWithTtls:
        return !is_valkey(version) && read_cells(Kind::kHash, Layout::kListpack, true);
      default:
        return false;
    }
  }

  std::vector<Bytes> read_own_names() {
    enum Form : std::uint64_t { kPacked, kCounted };
    const auto form = in_.length();
    if (form == kCounted) {
      return read_field_names(in_);
    }
    if (form != kPacked) {
      in_.reject("the field names of a hash are malformed");
    }
    std::vector<Bytes> names;
    for (CellReader cells(in_, Layout::kListpack); cells.has_more();) {
      names.emplace_back(cells.next().text());
    }
    return names;
  }

  std::span<const Bytes> find_template(std::uint64_t id) {
    if (templates_ == nullptr || !templates_->contains(id)) {
      in_.reject(fmt::format("hash template {} is not defined", id));
      return {};
    }
    return templates_->at(id);
  }

  // Reads one value for each name: a cell, or without `cells` a string.
  bool read_values(std::span<const Bytes> names, CellReader* cells) {
    info_.kind = Kind::kHash;
    for (; !names.empty() && in_.ok(); names = names.subspan(1)) {
      const auto value = cells != nullptr ? cells->next() : Cell(in_.string(value_));
      emit({names.front(), value.text()});
    }
    if (info_.elements == 0 || (cells != nullptr && cells->has_more())) {
      in_.reject("a hash does not match its template");
    }
    return true;
  }

  // A count, and then for each field: its size, the field, the size of its value, the size of the
  // padding, the value and the padding.
  void read_zipmap() {
    constexpr std::uint8_t kLongSize = 254;
    constexpr ByteView kEnd = "\xff";
    info_.kind = Kind::kHash;
    Reader map(in_.string(name_));
    const auto read_size = [&map]() -> std::size_t {
      const auto first = map.fixed<std::uint8_t>();
      return first < kLongSize ? first : map.fixed<std::uint32_t>();
    };
    map.take(1);
    while (in_.ok() && map.ok() && !map.rest().starts_with(kEnd)) {
      const auto field = map.take(read_size());
      const auto size = read_size();
      const auto padding = map.fixed<std::uint8_t>();
      emit({field, map.take(size)});
      map.take(padding);
    }
    if (!map.ok() || map.rest() != kEnd) {
      in_.reject("a zipmap is malformed");
    }
  }

  template <class ReadOne>
  bool repeat(Kind kind, const ReadOne& read_one) {
    info_.kind = kind;
    for (auto left = in_.length(); left > 0 && in_.ok(); --left) {
      read_one();
    }
    return true;
  }

  void emit(const Item& item) {
    ++info_.elements;
    info_.has_field_ttls |= item.deadline_ms != 0;
    in_.count(info_, item.name.size());
    in_.count(info_, item.value.size());
    if (std::isnan(item.score)) {
      in_.reject("a score is not a number");
    } else if (item.deadline_ms < 0) {
      in_.reject("the expiry time of a field is negative");
    }
    if (in_.ok() && visitor_.on_item) {
      visitor_.on_item(item);
    }
  }

  void read_string() {
    if (visitor_.on_item) {
      return emit({in_.string(name_)});
    }
    info_.elements = 1;
    in_.count(info_, in_.skip_string());
  }

  double read_text_score() {
    const auto size = in_.fixed<std::uint8_t>();
    return size == 255   ? -INFINITY
           : size == 254 ? INFINITY
           : size == 253 ? NAN
                         : parse_score(in_.take(size));
  }

  void read_list_node() {
    constexpr std::uint64_t kOneElement = 1;
    constexpr std::uint64_t kPacked = 2;
    const auto form = in_.length();
    if (form == kOneElement) {
      emit({in_.string(name_)});
    } else if (form == kPacked) {
      read_cells(Kind::kList, Layout::kListpack);
    } else {
      in_.reject("a list node is malformed");
    }
  }

  bool read_cells(Kind kind, Layout layout, bool with_ttls = false) {
    info_.kind = kind;
    for (CellReader cells(in_, layout); cells.has_more();) {
      const auto name = cells.next();
      const auto second = kind == Kind::kHash || kind == Kind::kZset ? cells.next() : Cell();
      const auto deadline = with_ttls ? cells.next_number() : 0;
      emit(kind == Kind::kZset
               ? Item{name.text(), {}, parse_score(second.text())}
               : Item{name.text(), second.text(), 0, static_cast<std::int64_t>(deadline)});
    }
    return true;
  }

  void skip_array() {
    enum Tag : std::uint64_t { kText, kInteger, kFloat, kShortText };
    info_.kind = Kind::kForeign;
    info_.unsupported = "the array type";
    auto left = in_.length();
    if (in_.length() != 0) {
      in_.length();  // the position of the next insertion
    }
    for (; left > 0 && in_.ok(); --left) {
      in_.length();  // the index
      const auto tag = in_.length();
      if (tag == kText || tag == kShortText) {
        in_.skip_string();
      } else if (tag == kInteger || tag == kFloat) {
        in_.take(8);
      } else {
        in_.reject("an array element is malformed");
      }
    }
  }

  Input& in_;
  const Visitor& visitor_;
  const HashTemplates* templates_;
  ValueInfo info_;
  Bytes name_;
  Bytes value_;
};

}  // namespace

ValueInfo read_value(Input& input, Encoding encoding, unsigned version, const Visitor& visitor,
                     const HashTemplates* templates) {
  return ValueReader(input, visitor, templates).read(encoding, version);
}

std::vector<Bytes> read_field_names(Input& input) {
  std::vector<Bytes> names;
  Bytes buffer;
  for (auto left = input.length(); left > 0 && input.ok(); --left) {
    names.emplace_back(input.string(buffer));
  }
  return names;
}

Result<ValueInfo> read_value(const EncodedValue& value, const ReadOptions& options,
                             const Visitor& visitor) {
  Input input(value.bytes, options);
  auto info = read_value(input, value.encoding, value.version, visitor, value.templates);
  if (!input.rest().empty()) {
    input.reject("there are bytes after the value");
  }
  return input.ok() ? Result<ValueInfo>(std::move(info)) : std::unexpected(input.error());
}

std::string skip_module_data(Input& input) {
  constexpr ByteView kLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  const auto id = input.length();  // nine letters of 6 bits, then a version of 10 bits
  std::string name;
  for (int shift = 58; shift >= 10; shift -= 6) {
    name += kLetters[id >> shift & 63];
  }
  skip_module_fields(input);
  return name;
}

void skip_module_fields(Input& input) {
  enum Field : std::uint64_t { kEnd, kSigned, kUnsigned, kFloat, kDouble, kText };
  for (auto field = input.length(); field != kEnd; field = input.length()) {
    if (field == kSigned || field == kUnsigned) {
      input.length();
    } else if (field == kFloat || field == kDouble) {
      input.take(field == kFloat ? 4 : 8);
    } else if (field == kText) {
      input.skip_string();
    } else {
      input.reject("the data of a module is malformed");
    }
  }
}

}  // namespace kvorum::rdb
