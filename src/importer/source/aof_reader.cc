#include "importer/source/aof_reader.h"

#include <algorithm>
#include <vector>

#include "base/ascii.h"
#include "base/parse.h"

namespace kvorum::app::importer {
namespace {

// Unlike wire::RequestParser, it takes no inline commands, which would make any text a command.
class CommandReader {
 public:
  enum class Status : std::uint8_t { kComplete, kIncomplete, kMalformed };

  explicit CommandReader(ByteView bytes) : rest_(bytes) {}

  // An annotation or an empty line is a command without arguments.
  Status next() {
    args_.clear();
    if (rest_.starts_with('#') || rest_.starts_with('\n') || rest_.starts_with("\r\n")) {
      const auto end = rest_.find('\n');
      rest_.remove_prefix(end == ByteView::npos ? 0 : end + 1);
      return end == ByteView::npos ? Status::kIncomplete : Status::kComplete;
    }
    std::size_t count = 0;
    auto status = read_size('*', count);
    for (; status == Status::kComplete && count > 0; --count) {
      status = read_argument();
    }
    return status;
  }

  Arguments args() const { return args_; }
  ByteView rest() const { return rest_; }

 private:
  Status skip(ByteView expected) {
    if (!rest_.starts_with(expected)) {
      return expected.starts_with(rest_) ? Status::kIncomplete : Status::kMalformed;
    }
    rest_.remove_prefix(expected.size());
    return Status::kComplete;
  }

  Status read_size(char marker, std::size_t& size) {
    if (const auto status = skip({&marker, 1}); status != Status::kComplete) {
      return status;
    }
    const auto digits = rest_.substr(0, rest_.find_first_not_of("0123456789"));
    const auto number = parse_number<std::size_t>(digits);
    rest_.remove_prefix(digits.size());
    size = number.value_or(0);
    return number || rest_.empty() ? skip("\r\n") : Status::kMalformed;
  }

  Status read_argument() {
    std::size_t size = 0;
    if (const auto status = read_size('$', size); status != Status::kComplete) {
      return status;
    }
    if (size > rest_.size()) {
      return has_command(rest_) ? Status::kMalformed : Status::kIncomplete;
    }
    args_.push_back(rest_.substr(0, size));
    rest_.remove_prefix(size);
    return skip("\r\n");
  }

  // A damaged length can point beyond the end of the file. Taking that for a truncation would drop
  // all later commands.
  static bool has_command(ByteView bytes) {
    for (auto at = bytes.find("\r\n*"); at != ByteView::npos; at = bytes.find("\r\n*", at + 1)) {
      const auto end = std::min(bytes.find_first_not_of("0123456789", at + 3), bytes.size());
      if (end > at + 3 && bytes.substr(end).starts_with("\r\n$")) {
        return true;
      }
    }
    return false;
  }

  ByteView rest_;
  std::vector<ByteView> args_;
};

std::unexpected<Error> malformed_command(ByteView file, std::size_t offset) {
  const auto line_end = file.find_first_of("\r\n", offset);
  const bool lacks_crlf = file[offset] == '*' && line_end != ByteView::npos &&
                          !file.substr(line_end).starts_with("\r\n");
  return fail(ErrorCode::kCorrupt, "the file is damaged: the command at byte {} is malformed{}",
              offset, lacks_crlf ? "; its lines must end with CR LF" : "");
}

}  // namespace

Result<std::size_t> read_commands(ByteView file, std::size_t offset,
                                  const rdb::ReadOptions& options,
                                  const std::function<Result<void>(Arguments)>& on_command) {
  // After a power failure, some file systems show zeros in place of the last writes.
  const auto size = std::max(offset, file.find_last_not_of('\0') + 1);
  CommandReader reader(file.substr(offset, size - offset));
  auto complete = offset;
  auto reported = offset;
  for (bool in_transaction = false; offset < size;) {
    const auto status = reader.next();
    if (status == CommandReader::Status::kMalformed) {
      return malformed_command(file, offset);
    }
    if (status == CommandReader::Status::kIncomplete) {
      break;
    }
    offset = size - reader.rest().size();
    Result<void> done;
    if (const auto command = reader.args(); !command.empty()) {
      in_transaction =
          same_word(command[0], "MULTI") || (in_transaction && !same_word(command[0], "EXEC"));
      done = on_command(command);
    }
    if (done && options.on_progress && offset - reported >= rdb::Input::kProgressBytes) {
      reported = offset;
      done = options.on_progress(reader.rest());
    }
    if (!done) {
      return std::unexpected(done.error());
    }
    complete = in_transaction ? complete : offset;
  }
  return complete;
}

}  // namespace kvorum::app::importer
