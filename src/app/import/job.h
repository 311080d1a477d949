// One run of `kvorum import`: its steps in order, and the state in which it leaves the target.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "importer/job_options.h"
#include "importer/replay/follower.h"
#include "importer/selection.h"
#include "importer/target/loader.h"
#include "importer/target/user_import.h"

namespace kvorum::app::importer {

class Job {
 public:
  explicit Job(JobOptions options) : options_(std::move(options)) {}

  // Prints the results, and returns the exit code.
  int run();

 private:
  Result<void> connect();
  Result<void> inspect_selection(const SelectionFlags& flags);
  Result<void> read_users();
  Result<void> plan_users(std::set<std::uint64_t> imported);
  Result<void> copy_users();
  Result<void> copy();
  Result<void> copy_and_follow();
  Result<Dataset> fetch();
  Result<std::vector<Part>> take_files();
  Result<void> check_selection_has_data(const Dataset::Summary& summary) const;
  Result<Dataset> check(std::vector<Part> parts);
  Scope scope_of(const Dataset& dataset) const;
  Result<void> prepare_databases(const Dataset& dataset, bool postpones);
  Result<void> open_databases(Result<void> imported);
  Result<Loader::Live> inspect_live(const Dataset& dataset);
  Result<void> load(const Dataset& dataset);
  Result<void> replay(const Dataset& dataset);
  void report_uncertain(std::uint64_t database, Arguments command);
  Result<void> follow(Follower& follower);
  Result<void> finish_cutover(Follower& follower);
  Result<void> verify(const Dataset& dataset);
  Destination destination() { return {*target_, info_, console_, postponed_}; }
  void print_result(const std::string& line);

  JobOptions options_;
  Console console_;
  std::optional<Target> target_;
  TargetInfo info_;
  std::optional<SourceCluster> source_;
  std::vector<Part> files_;  // with --only-db, they are opened before the target is inspected
  std::optional<Keyspace> backup_keyspace_;
  std::optional<std::vector<SourceUser>> source_users_;
  std::optional<UserImport> users_;
  PostponedDeadlines postponed_;
  ExistingKeys existing_;                       // of a live destination
  std::string state_ = "Nothing was written.";  // follows an error message
  std::uint64_t differences_ = 0;
};

// `kvorum import --finish`. Prints the results, and returns the exit code.
int finish_import(const JobOptions& options);

}  // namespace kvorum::app::importer
