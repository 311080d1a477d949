// The files of a database as bytes: the mark of its format, a torn tail told from damage, and what
// is cut off once all has been looked at. docs/internals/store.md tells the rules.
#include <rocksdb/convenience.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/parse.h"
#include "store/rocks_store.h"

namespace kvorum::store {
namespace {

using rocksdb::Slice;

// The most that RocksDB writes to a manifest between two syncs: a few edits of a few hundred bytes.
constexpr std::size_t kManifestWriteBytes = std::size_t{64} << 10;
constexpr ByteView kTornEnding = ".torn";
constexpr std::size_t kTornKept = 8;  // files

}  // namespace

// What a later format writes may look like damage, so its mark is read before anything else.
Result<void> RocksStore::check_mark() {
  const auto name = at(keys::kFormatFile);
  if (!file_system_->FileExists(name, {}, nullptr).ok()) {
    return {};  // a program that wrote no such file made it: of a format that we know
  }
  std::string text;
  if (const auto status = rocksdb::ReadFileToString(env_, name, &text); !status.ok()) {
    return failed(status, "reading " + name);
  }
  const auto version = text.ends_with('\n')
                           ? parse_number<std::uint32_t>(ByteView(text).substr(0, text.size() - 1))
                           : std::nullopt;
  if (version == keys::kIngestFormat) {
    mark_.previous = 0;
  }
  return version ? check_version(*version) : fail(ErrorCode::kCorrupt, "{} is damaged", name);
}

Result<void> RocksStore::check_version(std::uint32_t version) const {
  return version <= keys::kDigestFormat
             ? Result<void>()
             : fail(ErrorCode::kFormat,
                    "{} has format {}; this program knows {} at most. Nothing was changed: start "
                    "it with the version that wrote it",
                    options_.path, version, keys::kDigestFormat);
}

// The last write to a manifest may be torn. Were it damaged instead, a table or a write-ahead log
// that it spoke of would be missing, or check_seal() would see it; further back, damage is none
// that a power cut can do.
Result<void> RocksStore::check_manifest() {
  std::string current;
  auto status = rocksdb::ReadFileToString(env_, at("CURRENT"), &current);
  if (!status.ok()) {
    return failed(status, "reading " + at("CURRENT"));
  }
  if (!current.starts_with("MANIFEST-") || !current.ends_with('\n')) {
    return fail(ErrorCode::kCorrupt, "{} is damaged", at("CURRENT"));
  }
  current.pop_back();
  std::string bytes;
  if (status = rocksdb::ReadFileToString(env_, at(current), &bytes); !status.ok()) {
    return status.IsPathNotFound() ? fail(ErrorCode::kCorrupt, "{} is missing", at(current))
                                   : failed(status, "reading " + at(current));
  }
  const auto whole = whole_manifest_bytes(bytes);
  if (whole == 0 || bytes.size() - whole > kManifestWriteBytes) {
    return fail(ErrorCode::kCorrupt, "{} is damaged at byte {} of {}", at(current), whole,
                bytes.size());
  }
  if (whole < bytes.size()) {
    plan_cut(at(current), whole, bytes.size() - whole);
  }
  return {};
}

Result<void> RocksStore::check_logs_of_writes() {
  std::vector<std::string> names;
  if (const auto status = env_->GetChildren(options_.path, &names); !status.ok()) {
    return failed(status, "reading " + options_.path);
  }
  std::set<std::uint32_t> numbers;
  for (const auto& name : names) {
    if (const auto number = wal_number(name)) {
      numbers.insert(*number);
    }
  }
  std::string room;
  for (const auto number : numbers) {
    if (auto done = read_log_of_writes(number, number == *numbers.rbegin(), room); !done) {
      return done;
    }
  }
  if (mark_.previous) {
    mark_.previous = last_sequence_;
  }
  return {};
}

// In one piece, into `room`, which may be larger.
Result<ByteView> RocksStore::read_file(const std::string& name, std::string& room) const {
  std::uint64_t size = 0;
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  rocksdb::Status status = file_system_->GetFileSize(name, {}, &size, nullptr);
  if (status.ok()) {
    status = file_system_->NewRandomAccessFile(name, {}, &file, nullptr);
  }
  if (room.size() < size) {
    room.clear();
    room.resize(size);
  }
  Slice bytes;
  if (status.ok() && size > 0) {
    status = file->Read(0, size, {}, &bytes, room.data(), nullptr);
  }
  return status.ok() ? Result<ByteView>(view(bytes)) : failed(status, "reading " + name);
}

// Checks it, and takes what it says of logs. All write-ahead logs are read, in their order. No
// sequence number may be missing between two records; between two files, check_gap() judges.
Result<void> RocksStore::read_log_of_writes(std::uint32_t number, bool newest, std::string& room) {
  const auto name = log_path(number);
  const auto whole_file = read_file(name, room);
  if (!whole_file) {
    return std::unexpected(whole_file.error());
  }
  const auto bytes = *whole_file;
  std::string problem;
  const auto scan = scan_wal(bytes, [&](std::size_t at, ByteView record) {
    const auto known = read_wal_record(record);
    const auto previous = known->mark ? known->mark->previous : std::nullopt;
    if (last_sequence_ != 0 && previous.value_or(known->sequence - 1) != last_sequence_) {
      if (at == 0) {
        gap_before_ = number;
      } else if (problem.empty()) {
        problem = fmt::format("records are missing before sequence number {}", known->sequence);
      }
    }
    last_sequence_ = known->sequence + known->count - 1;
    bool first = true;
    bool whole = true;
    const auto take = [&](ByteView changed) {
      if (std::exchange(first, false)) {
        return;  // the mark
      }
      const auto offset = static_cast<std::size_t>(changed.data() - record.data());
      const auto change = decode_log_change(changed, offset);
      whole = whole && change;
      if (whole) {
        index_.apply(*change, number, static_cast<std::uint32_t>(at));
      }
    };
    if (problem.empty() && (!each_log_data(record, take) || !whole)) {
      problem = fmt::format("the record at byte {} is malformed", at);
    }
  });
  if (scan.damaged_bytes > 0 && (scan.lost_synced || !newest)) {
    return fail(ErrorCode::kCorrupt,
                "{} is damaged at byte {} of {}, and {}, so this is not an incomplete last write",
                name, scan.whole_bytes, bytes.size(),
                newest ? "later records were synced" : "a newer log file exists");
  }
  if (!problem.empty()) {
    return fail(ErrorCode::kCorrupt, "{}: {}", name, problem);
  }
  index_.end_file(number, scan.whole_bytes);
  if (newest) {
    plan_cut(name, scan.whole_bytes, scan.damaged_bytes);
  }
  return {};
}

// Until it is cut, RocksDB does not see the tail either.
void RocksStore::plan_cut(const std::string& name, std::size_t whole, std::size_t torn) {
  environment_.files().hide_tail(name, whole);
  tails_.push_back({name, whole, torn});
}

// Zeros behind the torn bytes, or in their stead, are room that was never used. The newest log is
// synced even if it is whole: what it has is relied on from now on, and RocksDB may leave it for
// the next start to look at.
Result<void> RocksStore::cut_tails() {
  free_space_.preallocate();  // the first write follows
  for (const auto& tail : tails_) {
    if (tail.torn > 0) {
      if (auto kept = keep_copy(tail); !kept) {
        return kept;
      }
    }
    std::unique_ptr<rocksdb::FSWritableFile> file;
    rocksdb::Status status = file_system_->ReopenWritableFile(tail.file, {}, &file, nullptr);
    if (status.ok()) {
      status = file->Truncate(tail.begin, {}, nullptr);
    }
    if (status.ok()) {
      status = file->Sync({}, nullptr);
    }
    if (!status.ok()) {
      return failed(status, "cutting " + tail.file);
    }
  }
  tails_.clear();
  environment_.files().show_all();
  return {};
}

// Of the bytes that will be cut off, in case that they were no torn tail after all. Its name has
// the number of the file, of which RocksDB gives each one once, so the last few stay.
Result<void> RocksStore::keep_copy(const Tail& tail) {
  std::vector<std::string> names;
  env_->GetChildren(options_.path, &names).PermitUncheckedError();
  std::erase_if(names, [](const auto& name) { return !name.ends_with(kTornEnding); });
  std::sort(names.begin(), names.end());
  for (std::size_t i = 0; i + kTornKept <= names.size(); ++i) {
    env_->DeleteFile(at(names[i])).PermitUncheckedError();
  }
  std::string room;
  const auto whole = read_file(tail.file, room);
  if (!whole) {
    return std::unexpected(whole.error());
  }
  const auto name = tail.file.substr(tail.file.find_last_of("/-") + 1);  // "000042", with an ending
  const auto copy = at(name.substr(0, name.find('.'))).append(kTornEnding);
  const auto torn = whole->substr(tail.begin, tail.torn);
  auto status = rocksdb::WriteStringToFile(env_, {torn.data(), torn.size()}, copy, true);
  if (status.ok()) {
    status = sync_folder(options_.path);
  }
  if (status.ok() && options_.notice) {
    options_.notice(fmt::format(
        "truncated an incomplete write of {} bytes from {} at byte {}; the bytes are saved in {}",
        tail.torn, tail.file, tail.begin, copy));
  }
  return status.ok() ? Result<void>() : failed(status, "writing " + copy);
}

// Whole or not at all: as another file first.
Result<void> RocksStore::write_format_file(std::uint32_t format) {
  const auto name = at(keys::kFormatFile);
  const auto text = fmt::format("{}\n", format);
  auto status = rocksdb::WriteStringToFile(env_, text, name + ".new", true);
  if (status.ok()) {
    status = env_->RenameFile(name + ".new", name);
  }
  if (status.ok()) {
    status = sync_folder(options_.path);
  }
  return status.ok() ? Result<void>() : failed(status, "writing " + name);
}

rocksdb::Status RocksStore::sync_folder(const std::string& folder) {
  std::unique_ptr<rocksdb::FSDirectory> names;
  const rocksdb::Status status = file_system_->NewDirectory(folder, {}, &names, nullptr);
  return status.ok() ? rocksdb::Status(names->Fsync({}, nullptr)) : status;
}

}  // namespace kvorum::store
