// kvorum backup
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <utility>

#include "app/backup/backup_input.h"
#include "app/common/address_flags.h"
#include "app/common/memory_guard.h"
#include "app/common/output_file.h"
#include "app/common/verbs.h"
#include "client/client.h"
#include "client/error_reply.h"
#include "node/base/pacer.h"
#include "node/base/version.h"
#include "node/features/backup/checker.h"
#include "raft/transfer_windows.h"

namespace kvorum::app {
namespace {

// The node may wait 50 s for a replica, and the piece must then cross the link to this process.
constexpr Duration kBackupReplyTimeout = 120s;

struct BackupFlags {
  ClusterAddress address;
  std::string out;
  std::string verify;
};

class NodeSource {
 public:
  explicit NodeSource(const client::Endpoint& endpoint)
      : client_({.endpoints = {endpoint}, .request_timeout = kBackupReplyTimeout}) {}

  Result<Bytes> next() {
    const std::array<ByteView, 2> start{"KV.BACKUP", "START"};
    auto reply = started_ ? next_reply() : client_.call(start, client::Repeat::kHarmless);
    client_.stay(true);
    if (!reply && started_) {
      return fail(ErrorCode::kIo, "the connection to {} broke", to_string(client_.endpoint()));
    }
    if (!reply) {
      return fail(ErrorCode::kIo, "{}", reply.error().detail);
    }
    if (reply->is_error()) {
      return fail(ErrorCode::kIo, "{}: {}", to_string(client_.endpoint()),
                  client::is_unknown_command(*reply)
                      ? "this is not the data port of kvorum 0.9.0 or later"
                      : client::explain_error(*reply));
    }
    started_ = true;
    return std::move(reply->text);
  }

  // Keeps enough requests open to fill the link with the small pieces of a busy node.
  void on_header() {
    const auto round_trip = std::min(time_ping(), time_ping());
    depth_ = std::max<std::size_t>(
        raft::TransferWindows::bytes_for(round_trip) / node::Pacer::kSmallChunkBytes, 1);
  }

  // Only this process knows that the file is safe.
  void report_completion() {
    while (open_ > 0 && client_.receive()) {  // those behind the end of the file
      --open_;
    }
    const std::array<ByteView, 2> request{"KV.BACKUP", "DONE"};
    const auto reply = client_.call(request, client::Repeat::kNever);
    if (!reply || reply->is_error()) {
      complain(kOk, "warning: the backup is complete, but the cluster has not recorded its time: " +
                        (reply ? client::explain_error(*reply) : reply.error().detail));
    }
  }

 private:
  // An error reply takes a round trip too.
  Duration time_ping() {
    const std::array<ByteView, 1> request{"PING"};
    const auto began = std::chrono::steady_clock::now();
    return client_.call(request, client::Repeat::kNever) ? std::chrono::steady_clock::now() - began
                                                         : Duration();
  }

  Result<wire::Reply> next_reply() {
    const std::array<ByteView, 2> request{"KV.BACKUP", "NEXT"};
    for (; open_ < depth_; ++open_) {
      if (const auto sent = client_.send(request); !sent) {
        return std::unexpected(sent.error());
      }
    }
    --open_;
    return client_.receive();
  }

  client::Client client_;
  std::size_t depth_ = 1;
  std::size_t open_ = 0;
  bool started_ = false;
};

int report_no_backup(const Error& error) {
  return complain(backup_exit_code(error), "no backup was made: " + error.detail);
}

int keep_incomplete_backup(const BackupInput& input, OutputFile& file) {
  const auto name = file.commit_incomplete();
  if (!name) {
    return report_no_backup(name.error());
  }
  input.print_warnings();
  return complain(kFailed,
                  fmt::format("the backup is incomplete; repeat it when those nodes are ready. "
                              "With w=2, a keyspace can be backed up while one node is down. "
                              "`kvorum restore` accepts {}, which has {}",
                              *name, input.summary()));
}

int take_backup(BackupFlags& flags) {
  if (const auto resolved = resolve_address(flags.address); !resolved) {
    return report_no_backup(resolved.error());
  }
  OutputFile file;
  NodeSource node(flags.address.endpoint);
  BackupInput input;
  node::BackupChecker checker(node::BackupChecker::Streaming{});
  // A piece is written only after its check, so a pipe never gets the end of a backup that fails.
  Bytes last_piece;
  const auto download = [&] {
    return file.write(last_piece).and_then([&] { return node.next(); }).transform([&](Bytes bytes) {
      last_piece = bytes;
      return bytes;
    });
  };
  const auto on_frame = [&](const node::BackupFrame& frame) {
    if (std::holds_alternative<node::BackupHeader>(frame)) {
      node.on_header();
    }
    return checker.add(frame);
  };
  const auto taken = file.open(flags.out).and_then([&] { return input.read(download, on_frame); });
  if (taken && !input.is_complete()) {
    return keep_incomplete_backup(input, file);
  }
  if (const auto kept = taken.and_then([&] { return file.commit(); }); !kept) {
    return report_no_backup(kept.error());
  }
  node.report_completion();
  input.print_warnings();
  fmt::print(stderr, "Backed up {}\n", input.summary());
  return kOk;
}

int verify_backup(const std::string& path) {
  const MemoryGuard guard(path, {.exit_code = kFailed});
  BackupInput input;
  node::BackupChecker checker;
  const auto verified = open_backup_file(path).and_then([&](const BackupInput::Source& source) {
    return input.read(source, [&](const node::BackupFrame& frame) { return checker.add(frame); });
  });
  if (!verified) {
    return complain(backup_exit_code(verified.error()), verified.error().detail);
  }
  input.print_warnings();
  if (!input.is_complete()) {
    return complain(
        kFailed,
        "the backup is undamaged but incomplete. `kvorum restore` accepts it: " + input.summary());
  }
  fmt::print("The backup is intact: {}\n", input.summary());
  return kOk;
}

}  // namespace

void add_backup_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<BackupFlags>();
  auto* backup = app.add_subcommand("backup", "Back up a running cluster, or verify a backup");
  add_address_flags(backup, flags->address);
  auto* file = backup->add_option("FILE", flags->out, "The file to write; - is standard output");
  auto* out = backup->add_option("--out", flags->out, "The same as FILE")->excludes(file);
  backup->add_option("--verify", flags->verify, "Check this backup instead; - is standard input")
      ->excludes(file, out);
  backup->callback([flags, &exit_code] {
    exit_code = !flags->verify.empty() ? verify_backup(flags->verify)
                : !flags->out.empty()
                    ? take_backup(*flags)
                    : complain(kBadInput, "give FILE, --out FILE or --verify FILE");
  });
}

}  // namespace kvorum::app
