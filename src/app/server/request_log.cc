#include "app/server/request_log.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <optional>
#include <utility>

#include "app/common/shell/history_operation.h"
#include "base/ascii.h"
#include "base/parse.h"
#include "base/words.h"
#include "commands/command_table.h"
#include "commands/prefixes.h"
#include "health/node_status.h"
#include "model/history_csv.h"
#include "node/base/session/reply_filter.h"
#include "node/base/session/session.h"

namespace kvorum::app {
namespace {

// 0 if the file has no rows.
std::uint32_t highest_logged_client(const std::string& path) {
  std::uint32_t highest = 0;
  if (std::error_code unreadable; !std::filesystem::is_regular_file(path, unreadable)) {
    return highest;
  }
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) {
    ByteView cells = line;
    take_until(cells, ',');
    highest = std::max(highest, parse_number<std::uint32_t>(take_until(cells, ',')).value_or(0));
  }
  return highest;
}

// Empty if the file has no rows.
std::string logged_session(const std::string& path) {
  std::string line;
  if (std::error_code unreadable; std::filesystem::is_regular_file(path, unreadable)) {
    std::ifstream file(path);
    std::getline(file, line);
  }
  return line.substr(0, line.find(','));
}

// Returns the new name, which `kvorum check` does not combine with other logs.
Result<std::string> rename_earlier_log(const std::string& path) {
  std::error_code error;
  auto name = path + ".1";
  for (int number = 2; std::filesystem::exists(name, error); ++number) {
    name = fmt::format("{}.{}", path, number);
  }
  std::filesystem::rename(path, name, error);
  return error ? Result<std::string>(fail(ErrorCode::kIo, "{}", error.message())) : name;
}

bool may_change_keys(const auto& spec) {
  return (spec.has(cmd::kWrite) && spec.handler == node::Handler::kData) ||
         (spec.has(cmd::kRunsScript) && !spec.has(cmd::kReadOnly));
}

std::int64_t logged_time_ms() { return std::chrono::system_clock::now().time_since_epoch() / 1ms; }

}  // namespace

// Passes a connection's replies on, and notes the value of the current one.
class RequestLog::ReplyValues final : public node::ReplyFilter {
 public:
  struct Noted {
    std::size_t values = 0;  // more than one: siblings
    std::optional<std::string> last;
  };

  Noted take() { return std::exchange(noted_, {}); }

  void status(ByteView text) override {
    note(text);
    client_->status(text);
  }
  void integer(std::int64_t value) override {
    note(fmt::to_string(value));
    client_->integer(value);
  }
  void bulk(ByteView bytes) override {
    note(bytes);
    client_->bulk(bytes);
  }
  void bulk_parts(std::span<const ByteView> parts) override {
    note(fmt::to_string(fmt::join(parts, "")));
    client_->bulk_parts(parts);
  }
  std::size_t bulk_slice(ByteView bytes, std::size_t done, std::size_t most) override {
    if (done == 0) {
      note(bytes);
    }
    return client_->bulk_slice(bytes, done, most);
  }
  void nil() override {
    noted_ = {noted_.values + 1, std::nullopt};
    client_->nil();
  }
  void receipt_ahead(const Receipt& receipt) override { client_->receipt_ahead(receipt); }
  void expect(std::size_t bytes) override { client_->expect(bytes); }

 private:
  void note(ByteView value) { noted_ = {noted_.values + 1, std::string(value)}; }

  Noted noted_;
};

// Any other request only discards its reply's value, so that it is not taken for the next one's.
class RequestLog::Operation final : public node::RequestTrace {
 public:
  Operation(RequestLog& log, std::shared_ptr<ReplyValues> replies,
            std::optional<HistoryRecord> record)
      : log_(log), replies_(std::move(replies)), record_(std::move(record)) {}

  void on_replied(const node::Session& session, const node::Pending& pending,
                  std::optional<ErrorCode> error) override {
    auto [values, value] = replies_->take();
    if (!record_ || error || pending.row == nullptr || values != 1) {
      return;
    }
    if (record_->op == HistoryOp::kGet || record_->op == HistoryOp::kIncr) {
      record_->value = std::move(value);
    } else if (record_->op == HistoryOp::kCas) {
      record_->ended = value.value_or("0") == "0" ? Ended::kFailed : Ended::kOk;
    } else if (!value) {
      return;  // SET XX has found no key
    }
    log_.append(*record_, true);
    auto& idle = log_.idle_clients_;
    idle[session.id] = record_->client;
    if (idle.size() > kMaxIdleClients) {
      idle.erase(idle.begin());
    }
  }

 private:
  RequestLog& log_;
  const std::shared_ptr<ReplyValues> replies_;
  std::optional<HistoryRecord> record_;
};

Result<std::unique_ptr<RequestLog>> RequestLog::open(const std::string& path,
                                                     Formation bootstrap_id) {
  auto log = std::make_unique<RequestLog>();
  log->path_ = path;
  log->last_client_ = highest_logged_client(path);
  if (bootstrap_id) {
    // A recovery changes the id, but continues the history.
    const auto logged = logged_session(path);
    log->session_ = logged.empty() ? fmt::to_string(bootstrap_id.value()) : logged;
  }
  log->file_.open(path, std::ios::app | std::ios::binary);
  if (!log->file_) {
    return fail(ErrorCode::kIo, "{}: {}", path, std::strerror(errno));
  }
  return log;
}

void RequestLog::on_bootstrap(Formation bootstrap_id) {
  session_ = fmt::to_string(bootstrap_id.value());
  if (const auto logged = logged_session(path_); !logged.empty() && logged != session_) {
    if (const auto name = rename_earlier_log(path_)) {
      spdlog::info("{} was the log of another cluster, and is now {}", path_, *name);
      file_ = std::ofstream(path_, std::ios::app | std::ios::binary);
      last_client_ = early_rows_.empty() ? 0 : last_client_;
    } else {
      spdlog::warn("{} is the log of another cluster, and cannot be renamed: {}", path_,
                   name.error().detail);
      append_row(unrecorded_row("BOOTSTRAP"));
    }
  }
  if (early_bytes_ > kMaxEarlyBytes) {
    append_row(unrecorded_row("EARLIER-REQUESTS"));
  }
  for (const auto& row : std::exchange(early_rows_, {})) {
    append_row(row);
  }
}

std::unique_ptr<node::RequestTrace> RequestLog::on_request(const node::Session& session,
                                                           std::span<const ByteView> args) {
  if (!file_ || session.login.user == nullptr) {
    return nullptr;
  }
  const node::Invocation call(args);
  const auto command = call.innermost();
  const bool is_probe = command.args.size() > 1 && command.args[1] == status::kProbeKey;
  auto record = is_probe ? std::nullopt : history_operation(command.args);
  if (record) {
    record->client = take_client_number(session.id);
    if (session.keyspace != KeyspaceId(0)) {
      record->key.insert(0, fmt::format("{}/", session.keyspace.value()));
    }
    append(*record, false);
    // The replies of these do not tell whether they took effect.
    if (session.transaction.is_open() || !call.wrappers() || call.wrappers()->if_version) {
      record.reset();
    }
  } else if (!is_probe && command.spec != nullptr && may_change_keys(*command.spec) &&
             !std::exchange(has_warned_of_writes_, true)) {
    const auto name = upper(command.spec->name);
    spdlog::warn("{} has no row for {}, so its history cannot be checked", path_, name);
    append_row(unrecorded_row(name));
  }
  auto& replies = writers_[session.id];
  if (replies == nullptr) {
    replies = std::make_shared<ReplyValues>();
  }
  return std::make_unique<Operation>(*this, replies, std::move(record));
}

ReplyWriter& RequestLog::observe_replies(node::ConnId conn, ReplyWriter& writer) {
  const auto found = writers_.find(conn);
  return found == writers_.end() ? writer : found->second->around(writer);
}

void RequestLog::release_writers() {
  std::erase_if(writers_, [](const auto& entry) { return entry.second.use_count() == 1; });
}

std::uint32_t RequestLog::take_client_number(node::ConnId conn) {
  const auto idle = idle_clients_.extract(conn);
  return idle ? idle.mapped() : ++last_client_;
}

void RequestLog::append(const HistoryRecord& record, bool is_response) {
  append_row(csv_row("", record, logged_time_ms(), is_response));
}

void RequestLog::append_row(const std::string& row) {
  if (awaits_bootstrap()) {
    early_bytes_ += row.size();
    if (early_bytes_ <= kMaxEarlyBytes) {
      early_rows_.push_back(row);
    }
  } else if (file_ && !(file_ << session_ + row + '\n' << std::flush)) {
    spdlog::warn("{}: {}; the log of requests ends here, and cannot be checked", path_,
                 std::strerror(errno));
    mark_as_incomplete();
  }
}

std::string RequestLog::unrecorded_row(ByteView what) {
  return fmt::format(",{},{},{},{},req,", ++last_client_, kUnrecordedWrite, what, logged_time_ms());
}

// It overwrites the end of the file, because the disk may be full.
void RequestLog::mark_as_incomplete() {
  file_.close();
  const auto row = fmt::format("\n{}{}\n", session_, unrecorded_row("LATER-REQUESTS"));
  std::fstream file(path_, std::ios::in | std::ios::out | std::ios::binary);
  file.seekp(-std::ssize(row), std::ios::end) << row;
}

}  // namespace kvorum::app
