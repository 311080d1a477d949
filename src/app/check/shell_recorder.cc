#include "app/common/shell/shell_recorder.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <fstream>
#include <optional>

#include "app/common/files.h"
#include "app/common/shell/cli_words.h"
#include "app/common/shell/history_operation.h"
#include "app/common/verbs.h"
#include "base/ascii.h"
#include "lab/report/run_logs.h"
#include "lab/runner/requests.h"

namespace kvorum::app {
namespace {

// A write that takes effect but is missing from the history would look like a violation.
class DeferredSignals {
 public:
  DeferredSignals() {
    sigset_t deferred;
    sigemptyset(&deferred);
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
      sigaddset(&deferred, number);
    }
    ::pthread_sigmask(SIG_BLOCK, &deferred, &before_);
  }
  ~DeferredSignals() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  DeferredSignals(const DeferredSignals&) = delete;
  DeferredSignals& operator=(const DeferredSignals&) = delete;

 private:
  sigset_t before_{};
};

std::int64_t wall_clock_ns() {
  return std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count();
}

// Empty if it is not a level, such as `default`.
std::string recorded_level(ByteView word) {
  const auto level = parse_level(word);
  return level ? to_string(*level) : std::string();
}

// SET NX and SET XX report their condition as OK or nil, which lab::conclude() does not expect.
void conclude_typed(sim::Request& request, const Result<wire::Reply>& reply) {
  lab::conclude(request, reply);
  auto& record = request.record;
  if (reply && record.op == HistoryOp::kCas && reply->type == wire::Reply::Type::kStatus) {
    record.ended = Ended::kOk;
  } else if (reply && record.op == HistoryOp::kPut && reply->is_nil()) {
    record.op = HistoryOp::kGet;
    record.value.reset();
    record.level.clear();  // that of a write promises nothing about a read
  }
}

class FileRecorder final : public ShellRecorder {
 public:
  explicit FileRecorder(const std::string& path)
      : path_(path), file_(path, std::ios::app | std::ios::binary) {
    close_to_others(path);
  }

  Result<wire::Reply> record(std::span<const ByteView> args, const Send& send) override;
  void track_settings(std::span<const ByteView> args) override;
  bool failed() const override { return file_.fail() || lacks_writes_; }

 private:
  std::optional<sim::Request> request_of(std::span<const ByteView> args) const;
  void append(const HistoryRecord& record);

  std::string path_;
  std::ofstream file_;
  std::string key_prefix_;  // "DB/" outside database 0
  std::string read_level_;
  std::string write_level_;
  bool lacks_writes_ = false;
};

std::optional<sim::Request> FileRecorder::request_of(std::span<const ByteView> args) const {
  const bool has_level = args.size() > 2 && same_word(args[0], "KV.AT");
  auto command = args.subspan(has_level ? 2 : 0);
  if (command.size() > 2 && same_word(command[0], "KV.CONTEXT")) {
    command = command.subspan(2);
  }
  const auto operation = history_operation(command);
  if (!operation) {
    return std::nullopt;
  }
  auto request = lab::make_request({.op = operation->op,
                                    .key = operation->key,
                                    .value = operation->value.value_or(""),
                                    .expect = operation->expect,
                                    .by = operation->by,
                                    .level = std::nullopt},
                                   std::nullopt);
  auto& record = request.record;
  record.client = static_cast<std::uint32_t>(::getpid());
  record.key.insert(0, key_prefix_);
  record.level = has_level                      ? recorded_level(args[1])
                 : record.op == HistoryOp::kGet ? read_level_
                                                : write_level_;
  return request;
}

Result<wire::Reply> FileRecorder::record(std::span<const ByteView> args, const Send& send) {
  auto request = request_of(args);
  std::optional<DeferredSignals> deferred;
  if (request && request->record.op != HistoryOp::kGet) {
    deferred.emplace();
  }
  const auto start_ns = wall_clock_ns();
  auto reply = send();
  const bool queued = reply && reply->type == wire::Reply::Type::kStatus && reply->text == "QUEUED";
  if (request && !queued) {
    request->record.start_ns = start_ns;
    request->record.end_ns = std::max(start_ns, wall_clock_ns());
    conclude_typed(*request, reply);
    append(request->record);
    return reply;
  }
  const bool succeeded = reply && !reply->is_error();
  const bool unknown = reply ? reply->is_error() && reply->text.starts_with("UNKNOWN")
                             : reply.error().code == ErrorCode::kUnknown;
  if (succeeded && !queued) {
    track_settings(args);
  }
  if ((succeeded || unknown) && !is_repeatable(args)) {
    lacks_writes_ = true;
    complain(kFailed, fmt::format("this {} is not recorded, so the history may lack a write",
                                  upper(args[0])));
  }
  return reply;
}

void FileRecorder::track_settings(std::span<const ByteView> args) {
  if (same_word(args[0], "RESET")) {
    key_prefix_ = read_level_ = write_level_ = "";
  } else if (same_word(args[0], "SELECT") && args.size() == 2) {
    key_prefix_ = args[1] == "0" || args[1] == "main" ? "" : fmt::format("{}/", args[1]);
  } else if (same_word(args[0], "KV.LEVEL") && args.size() == 2) {
    read_level_ = write_level_ = recorded_level(args[1]);
  } else if (same_word(args[0], "KV.LEVEL")) {
    for (std::size_t i = 1; i + 1 < args.size(); i += 2) {
      (same_word(args[i], "READ") ? read_level_ : write_level_) = recorded_level(args[i + 1]);
    }
  }
}

void FileRecorder::append(const HistoryRecord& record) {
  std::string lines;
  if (!path_.ends_with(".csv") && !path_.ends_with(".txt")) {
    append_json(record, lines);
  } else if (record.err.empty()) {  // CSV cannot express an operation that never ran
    lab::RunRecord run;
    run.history = {record};
    lines = lab::output_log(run, NodeId());
  }
  if (file_ && !(file_ << lines << std::flush)) {
    complain(kFailed,
             fmt::format("{}: {}; the recording has stopped", path_, std::strerror(errno)));
  }
}

}  // namespace

Result<std::unique_ptr<ShellRecorder>> open_shell_recorder(const std::string& path) {
  std::unique_ptr<ShellRecorder> recorder = std::make_unique<FileRecorder>(path);
  if (recorder->failed()) {
    return fail(ErrorCode::kConfig, "{}: {}", path, std::strerror(errno));
  }
  return recorder;
}

}  // namespace kvorum::app
