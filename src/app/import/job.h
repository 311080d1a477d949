// One run of `kvorum import`: its steps in order, and the state in which it leaves the target.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "app/import/loader.h"
#include "app/import/source_url.h"
#include "app/import/stream_spool.h"

namespace kvorum::app::importer {

struct JobOptions {
  std::string path;  // of the file, if there is no server
  std::optional<SourceServer> server;
  client::Endpoint target;
  bool follow = false;
  bool replace = false;
  bool verify = false;
  bool verify_only = false;
};

class Job {
 public:
  explicit Job(JobOptions options) : options_(std::move(options)) {}

  // Prints the results, and returns the exit code.
  int run();

 private:
  // What a snapshot that has passed all checks contains.
  struct Contents {
    Scope scope;
    std::uint64_t keys = 0;
    std::uint64_t stream_database = 0;  // the one that the replication stream starts in
    bool has_relative_ttls = false;     // in the replication stream
    bool is_aof_base = false;
  };

  Result<void> run_steps();
  Result<void> connect();
  Result<Snapshot> fetch(bool with_stream);
  Result<Contents> check(const Snapshot& snapshot);
  Result<void> load(const Snapshot& snapshot, const Contents& contents);
  Result<void> follow(const Contents& contents);
  Result<void> verify(const Snapshot& snapshot, const Contents& contents);
  void print_result(const std::string& line);

  JobOptions options_;
  Console console_;
  std::optional<Target> target_;
  TargetInfo info_;
  std::unique_ptr<StreamSpool> spool_;
  PostponedDeadlines postponed_;
  std::string state_ = "Nothing was written.";  // follows an error message
  std::uint64_t differences_ = 0;
};

}  // namespace kvorum::app::importer
