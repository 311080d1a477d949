// The shell without its terminal: takes lines, talks to the cluster, prints what came of them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "app/common/shell/cli_format.h"
#include "app/common/shell/cli_sender.h"
#include "app/common/shell/shell_recorder.h"
#include "app/common/shell/shell_words.h"

namespace kvorum::app {

struct CliOptions {
  std::vector<client::Endpoint> endpoints;   // the one asked for first, each before its stand-in
  std::vector<std::uint32_t> node_ids = {};  // of these; empty: not known
  Duration request_timeout = client::Options().request_timeout;
  Rules rules = Rules::kPlain;
  bool json = false;
  bool colour = false;
  // A person reads it: a value of several lines is quoted, too. Programs get its bytes.
  bool terminal = false;
  bool tables = false;  // for `search`, `dump` and maps
  bool discovers_members = false;
  std::string client_name = {};  // for CLIENT SETNAME; empty: none

  // A delay file raises the nodes' timeout, and they must be the first to give up.
  void wait_longer_than(Duration node_timeout) {
    constexpr Duration kReplyMargin = 10s;
    request_timeout = std::max(request_timeout, node_timeout + kReplyMargin);
  }
};

enum class LineResult : unsigned char {
  kDone,    // also for empty lines and comments
  kFailed,  // an error reply, a malformed line, an unknown outcome
  kNoNode,  // nothing was done, and no node answers
  kLeave,   // exit, quit
};

class CliSession {
 public:
  CliSession(const CliOptions& options, std::FILE* out, std::FILE* err)
      : options_(options),
        sender_({.endpoints = options.endpoints, .request_timeout = options.request_timeout},
                options.node_ids, [this](const std::string& text) { say(text); }),
        out_(out),
        err_(err) {
    sender_.set_name(options.client_name);
  }

  void set_recorder(ShellRecorder& recorder) { recorder_ = &recorder; }

  // Applies SELECT or KV.LEVEL to this and every later connection. Fails if a node rejects it, with
  // kConfig if the argument is wrong. If no node answers, the first command reports that.
  Result<void> preset(ByteView command, ByteView argument);

  // "try ...", with the levels that the connection's keyspace serves.
  std::string level_suggestions();

  // `where` stands in front of what goes to stderr: "line 3: ", or nothing.
  LineResult run_line(ByteView line, const std::string& where);
  LineResult run_command(std::span<const ByteView> args, const std::string& where);

  // Lines from a file until it ends or no node answers; exit code.
  int run_script(std::FILE* in, const std::string& name);

  // Connects, so that the prompt can say where to; false, with a line on stderr, if no node
  // answers.
  bool connect();
  std::string prompt();

 private:
  LineResult run_remote(std::span<const ByteView> args, const std::string& where);
  LineResult run_plan(const Plan& plan, const std::string& where);
  Result<wire::Reply> carry_out(const Plan& plan);
  Result<wire::Reply> check_and_write(const Plan& plan);
  Result<wire::Reply> send(const std::vector<Bytes>& words);
  Result<wire::Reply> send_recorded(std::span<const ByteView> args);
  template <class Text>
  LineResult tell(const Result<wire::Reply>& reply, const std::string& where, Text text);
  void say(const std::string& text);
  LineResult tell_failure(const Error& error, const std::string& where);
  bool is_local(std::span<const ByteView> args, LineResult& result);

  CliOptions options_;
  ShellRecorder* recorder_ = nullptr;
  CliSender sender_;
  std::FILE* out_;
  std::FILE* err_;
};

}  // namespace kvorum::app
