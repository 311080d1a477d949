#include "app/backup/backup_input.h"

#include <fcntl.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>

#include "app/common/verbs.h"
#include "text/counts.h"
#include "text/units.h"

namespace kvorum::app {
namespace {

constexpr std::size_t kBackupReadBytes = std::size_t{1} << 20;

volatile std::sig_atomic_t backup_interrupted = 0;

}  // namespace

// Without SA_RESTART, so that a read or write on a pipe returns.
void catch_interruptions() {
  std::signal(SIGXFSZ, SIG_IGN);  // the write fails instead
  struct sigaction action{};
  action.sa_handler = [](int) { backup_interrupted = 1; };
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    struct sigaction before{};
    if (::sigaction(number, nullptr, &before) == 0 && before.sa_handler != SIG_IGN) {
      ::sigaction(number, &action, nullptr);
    }
  }
}

Result<void> check_interruption() {
  return backup_interrupted != 0 ? fail(ErrorCode::kIo, "interrupted") : Result<void>();
}

Result<void> BackupInput::read(const Source& source, const Consumer& consumer) {
  catch_interruptions();
  Result<void> result;
  for (bool ended = false; result && !ended && backup_interrupted == 0;) {
    result = source().and_then([&](const Bytes& bytes) {
      ended = bytes.empty();
      return ended ? decoder_.finish() : add(bytes, consumer);
    });
    draw_progress();
  }
  progress_.clear();
  return check_interruption().and_then([&] { return result; });
}

Result<void> BackupInput::add(ByteView bytes, const Consumer& consumer) {
  bytes_ += bytes.size();
  decoder_.feed(bytes);
  while (true) {
    const auto frame = decoder_.next();
    if (!frame || !*frame) {
      return frame.transform([](const auto&) {});
    }
    note(**frame);
    if (auto consumed = consumer(**frame); !consumed) {
      return consumed;
    }
  }
}

void BackupInput::note(const node::BackupFrame& frame) {
  if (const auto* header = std::get_if<node::BackupHeader>(&frame)) {
    header_ = *header;
  } else if (const auto* records = std::get_if<node::BackupRecords>(&frame)) {
    keys_ += records->keys;
  } else if (const auto* warning = std::get_if<node::BackupWarning>(&frame)) {
    warnings_.emplace_back(warning->text);
    is_complete_ = false;
  } else if (const auto* unchecked = std::get_if<node::BackupNote>(&frame)) {
    warnings_.emplace_back(unchecked->text);
  }
}

Result<void> BackupInput::report_division(std::uint64_t copied, std::uint64_t total) {
  if (progress_.is_due()) {
    progress_.draw(fmt::format("{}  distributing large values, {}", progress_bar(copied, total),
                               size_text(copied)));
  }
  return check_interruption();
}

void BackupInput::draw_progress() {
  if (progress_.is_due()) {
    progress_.draw(fmt::format("{}  {} keys, {}", progress_bar(keys_, header_.estimated_keys),
                               with_commas(keys_), size_text(bytes_)));
  }
}

std::string BackupInput::summary() const {
  return fmt::format("{} in {} ({}), taken from cluster {:016x} at {:%F %T} UTC",
                     counted(keys_, "key", Digits::kWithCommas),
                     counted(header_.keyspaces.keyspaces.size(), "keyspace"), size_text(bytes_),
                     header_.cluster.value(),
                     fmt::gmtime(static_cast<std::time_t>(header_.time.value() / 1000)));
}

void BackupInput::print_warnings() const {
  for (const auto& warning : warnings_) {
    complain(kOk, "warning: " + warning);
  }
}

Result<BackupInput::Source> open_backup_file(const std::string& path) {
  // It stays open until the program ends.
  const int file = path == "-" ? STDIN_FILENO : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) {
    return fail(ErrorCode::kConfig, "{}: {}", path, std::strerror(errno));
  }
  return [file, path]() -> Result<Bytes> {
    Bytes bytes(kBackupReadBytes, '\0');
    const auto count = ::read(file, bytes.data(), bytes.size());
    if (count < 0) {
      return fail(errno == EISDIR ? ErrorCode::kConfig : ErrorCode::kIo, "{}: {}", path,
                  std::strerror(errno));
    }
    bytes.resize(static_cast<std::size_t>(count));
    return bytes;
  };
}

int backup_exit_code(const Error& error) {
  return error.code == ErrorCode::kConfig ? kBadInput : kFailed;
}

}  // namespace kvorum::app
