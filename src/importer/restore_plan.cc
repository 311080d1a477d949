#include "importer/restore_plan.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "base/shown_text.h"
#include "text/counts.h"

namespace kvorum::app::importer {
namespace {

// Nodes sample their memory and disk space every 2 s, and report it within 250 ms.
constexpr Duration kUsageSampleAge = 2500ms;
constexpr Duration kReleasePoll = 100ms;
constexpr Duration kReleaseTimeout = 30s;
// Far below the sizes that can cause an election (docs/reference/resource-limits.md).
constexpr std::uint64_t kMaxLastTransactionBytes = std::uint64_t{32} << 20;
constexpr std::uint64_t kMaxLastTransactionCommands = 100'000;
// Upper limits of what the encoding of a queued command adds (model/command.h).
constexpr std::uint64_t kQueuedCommandBytes = 32;
constexpr std::uint64_t kQueuedArgumentBytes = 5;
constexpr std::uint64_t kMaxProtoBulkBytes = std::uint64_t{512} << 20;
constexpr std::size_t kSampleArgumentBytes = 64;

// One request of each command that the import will send.
using SampleRequests = std::map<Bytes, std::vector<Bytes>, std::less<>>;

void add_sample(Arguments request, SampleRequests& samples) {
  if (!samples.contains(request[0])) {
    auto& sample = samples[Bytes(request[0])];
    for (const auto argument : request) {
      sample.emplace_back(argument == request[1] ? argument
                                                 : argument.substr(0, kSampleArgumentBytes));
    }
  }
}

Result<Capacity> read_capacity(const Destination& to, std::uint64_t database) {
  const bool exists = to.info.databases.contains(database);
  std::uint64_t keys = 0;
  Bytes info;
  if (exists) {
    to.target.select(database);
    keys = to.target.count_keys().value_or(0);  // drain() reports a broken connection
  }
  const auto append = [&info](const wire::Reply& reply) { info += reply.text + '\n'; };
  to.target.send({"INFO"}, append);
  to.target.send({"INFO", "limits", "topology"}, append);
  return to.target.drain().transform([&] {
    return exists ? Capacity::parse(info, to.info.keyspaces.at(database), database, keys)
                  : Capacity::parse(info, database_name(static_cast<std::uint32_t>(database)),
                                    std::nullopt, 0);
  });
}

// Otherwise --replace would delete a key that the import then leaves out.
Result<void> check_value_size(const rdb::Key& key, const TargetInfo& info) {
  auto raised = info;
  raised.max_value_bytes = raised.max_string_bytes = kMaxProtoBulkBytes;
  if (!raised.obstacle(key).empty()) {
    return {};
  }
  return fail(ErrorCode::kConfig,
              "the source does not fit: key {} has a string of {} bytes, and proto-max-bulk-len is "
              "{}; CONFIG SET proto-max-bulk-len {} makes room",
              shown(key.name), with_commas(key.info.longest), with_commas(info.max_value_bytes),
              key.info.longest);
}

// Runs a Loader whose commands are only measured.
Result<void> measure_source(const Dataset& dataset, const Destination& to,
                            const RestorePlan::Options& options, Footprint& footprint,
                            SampleRequests& samples) {
  WriteSizer sizer;
  Loader loader(to.target, to.info, to.console, nullptr);
  loader.measure([&](const rdb::Key& key, Arguments request, const Target::OnReply&) {
    footprint.add(key, request, sizer.add(key, request));
    add_sample(request, samples);
  });
  Result<void> sizes;
  std::uint64_t longest = 0;
  const auto on_key = [&](const rdb::Key& key) {
    if (options.existing != nullptr && options.existing->contains(key)) {
      return Result<void>();
    }
    if (to.info.obstacle(key).empty()) {
      return loader.load_key(key);
    }
    if (options.replaces && key.info.longest > longest &&
        key.deadline_ms.value_or(INT64_MAX) > to.target.now_ms()) {
      if (auto checked = check_value_size(key, to.info); !checked) {
        sizes = std::move(checked);
        longest = key.info.longest;
      }
    }
    return Result<void>();
  };
  return dataset.read(dataset.read_options(to.console, "Measuring"), {.on_key = on_key})
      .and_then([&sizes] { return sizes; });
}

struct QueueSize {
  std::uint64_t commands = 0;
  std::uint64_t bytes = 0;  // of each command, the larger of its request and what it stores
};

// Of the commands that load_with_transaction() will queue. Keys that expire meanwhile reduce it.
Result<QueueSize> measure_transaction(const Dataset& dataset, const Destination& to,
                                      const Footprint& source, const LastWrite& last) {
  QueueSize size;
  WriteSizer sizer;
  auto stored = source.total.bytes - source.partitions[last.partition].bytes;
  Loader loader(to.target, to.info, to.console, nullptr);
  loader.measure([&](const rdb::Key& key, Arguments request, const Target::OnReply&) {
    const auto growth = sizer.add(key, request).bytes;
    stored += growth;
    if (stored >= last.room) {
      auto queued = kQueuedCommandBytes;
      for (const auto argument : request) {
        queued += kQueuedArgumentBytes + argument.size();
      }
      ++size.commands;
      size.bytes += std::max(queued, growth);
    }
  });
  const auto on_key = [&](const rdb::Key& key) {
    return source.partition_of(key.name) == last.partition ? loader.load_key(key) : Result<void>();
  };
  return dataset.read(dataset.read_options(to.console, "Measuring"), {.on_key = on_key})
      .transform([&size] { return size; });
}

// Fails if the user may not select the database.
Result<Target> open_trial(const client::Endpoint& endpoint, std::uint64_t database) {
  return Target::open(endpoint).and_then([database](Target trial) {
    trial.select(database);
    return trial.status().transform([&trial] { return std::move(trial); });
  });
}

// A connection in a transaction, which ends with it. Fails if the user may not begin one.
Result<Target> open_trial_transaction(const client::Endpoint& endpoint, std::uint64_t database) {
  return open_trial(endpoint, database).and_then([](Target trial) {
    return trial.call({"MULTI"}).transform(
        [&trial](const wire::Reply&) { return std::move(trial); });
  });
}

// A node checks the permissions for a command when it queues it, and before it checks its limits.
// This and the next function return false if they could not check all commands.
Result<bool> check_by_queuing(const client::Endpoint& endpoint, std::uint64_t database,
                              const SampleRequests& samples) {
  for (const auto& [command, sample] : samples) {
    auto trial = open_trial_transaction(endpoint, database);
    if (!trial) {
      return false;
    }
    trial->send(std::vector<ByteView>(sample.begin(), sample.end()), [](const wire::Reply&) {});
    if (const auto queued = trial->drain(); !queued && queued.error().code == ErrorCode::kNoPerm) {
      return std::unexpected(queued.error());
    }
  }
  return true;
}

Result<bool> check_by_dry_run(const client::Endpoint& endpoint, std::uint64_t database,
                              const SampleRequests& samples) {
  auto trial = open_trial(endpoint, database);
  const auto user = trial.and_then([](Target& open) { return open.call({"ACL", "WHOAMI"}); });
  if (!user) {
    return false;
  }
  bool is_complete = true;
  for (const auto& [command, sample] : samples) {
    std::vector<ByteView> request{"ACL", "DRYRUN", user->text};
    request.insert(request.end(), sample.begin(), sample.end());
    wire::Reply verdict;
    trial->send(request, [&verdict](const wire::Reply& reply) { verdict = reply; });
    if (!trial->drain() || verdict.is_error()) {
      is_complete = false;
    } else if (verdict.text != "OK") {
      return fail(ErrorCode::kIo, "the target {} would refuse {}: NOPERM {}", to_string(endpoint),
                  command, verdict.text);
    }
  }
  return is_complete;
}

// MULTI comes first, because few users may run ACL DRYRUN, and each denial is logged.
Result<void> check_permissions(const client::Endpoint& endpoint, std::uint64_t database,
                               const SampleRequests& samples, const Destination& to) {
  const bool has_transactions = !to.info.strings_only.contains(database);
  auto is_checked = has_transactions ? check_by_queuing(endpoint, database, samples) : false;
  if (is_checked && !*is_checked) {
    is_checked = check_by_dry_run(endpoint, database, samples);
  }
  if (is_checked && !*is_checked) {
    std::string commands;
    for (const auto& [command, sample] : samples) {
      commands += (commands.empty() ? "" : ", ") + command;
    }
    to.console.print(
        fmt::format("warning: without MULTI or ACL DRYRUN, the import cannot check its permissions "
                    "before it deletes the destination's keys. It needs {}.",
                    commands));
  }
  return is_checked.transform([](bool) {});
}

// 0 if the user may not run transactions, or if the target has not reported its partitions.
std::uint64_t max_transaction_bytes(const client::Endpoint& endpoint, const Capacity& capacity,
                                    std::uint64_t database) {
  auto trial = open_trial_transaction(endpoint, database);
  const auto command_memory = trial && trial->call({"EXEC"})
                                  ? read_command_memory(*trial)
                                  : Result<std::uint64_t>(fail(ErrorCode::kRefused));
  if (!command_memory || capacity.members == 0) {
    return 0;
  }
  // A node holds several copies of a transaction, and its queue grows by doubling.
  auto bytes = kMaxLastTransactionBytes;
  for (const auto limit : {*command_memory, capacity.client_memory}) {
    bytes = limit != 0 ? std::min(bytes, limit / 8) : bytes;
  }
  return bytes;
}

}  // namespace

Result<RestorePlan> RestorePlan::make(const Dataset& dataset, const Destination& to,
                                      const Options& options) {
  const auto& mapping = to.info.mapping;
  const auto database = mapping.target_of(mapping.only().value_or(0)).value_or(0);
  auto capacity = read_capacity(to, database);
  if (!capacity) {
    return std::unexpected(capacity.error());
  }
  RestorePlan plan(to, database, {capacity->partitions, to.info.merging.contains(database)});
  SampleRequests samples;
  const bool is_live = options.existing != nullptr;
  const auto fit = [&] {
    FitRules rules{options.original ? options.original->maxmemory.value_or(0) : 0,
                   !options.has_later_commands && !is_live};
    auto last = fit_maxmemory(plan.source_, *capacity, rules);
    if (last && last->kind == LastWrite::Kind::kTransaction) {
      const auto max_bytes =
          max_transaction_bytes(options.endpoint, *capacity, capacity->exists ? database : 0);
      last = measure_transaction(dataset, to, plan.source_, *last).and_then([&](QueueSize size) {
        rules.may_use_transaction =
            size.bytes <= max_bytes && size.commands <= kMaxLastTransactionCommands;
        return fit_maxmemory(plan.source_, *capacity, rules);
      });
    }
    return last;
  };
  return measure_source(dataset, to, options, plan.source_, samples)
      .and_then([&] { return plan.check_nodes(*capacity, is_live); })
      .and_then(fit)
      .and_then([&](const LastWrite& last) {
        plan.last_write_ = last;
        plan.awaits_release_ =
            options.replaces && !fits_beside_present_keys(plan.source_, *capacity);
        return options.replaces && capacity->keys > 0
                   ? check_permissions(options.endpoint, database, samples, to)
                   : Result<void>();
      })
      .and_then([&to] { return to.console.check_interrupted(); })
      .transform([&plan] { return std::move(plan); });
}

// Updates the capacity. Near a node's limits, only a sample that is newer than this call counts.
Result<void> RestorePlan::check_nodes(Capacity& capacity, bool keeps_keys) const {
  if (needs_fresh_samples(source_, capacity)) {
    std::this_thread::sleep_for(kUsageSampleAge);
  } else if (!capacity.placement.empty() && capacity.maxmemory.limit != 0) {
    std::this_thread::sleep_for(kReportDelay);
  }
  return read_capacity(to_, database_)
      .transform([&](Capacity current) {
        capacity = std::move(current);
        if (keeps_keys) {
          capacity.keep_present_keys();
        }
      })
      .and_then([&] { return fit_key_memory(source_, capacity); })
      .and_then([&] { return fit_disks(source_, capacity); });
}

// Nodes learn of a deletion elsewhere only from reports, and refuse writes until then.
Result<void> RestorePlan::await_release() const {
  const auto deadline = std::chrono::steady_clock::now() + kReleaseTimeout;
  while (true) {
    const auto capacity =
        to_.console.check_interrupted().and_then([this] { return read_capacity(to_, database_); });
    if (!capacity) {
      return std::unexpected(capacity.error());
    }
    if (fits_beside_present_keys(source_, *capacity) ||
        std::chrono::steady_clock::now() >= deadline) {
      std::this_thread::sleep_for(kReportDelay);
      return {};
    }
    std::this_thread::sleep_for(kReleasePoll);
  }
}

Result<void> RestorePlan::load(const Dataset& dataset, Loader& loader) const {
  if (auto released = awaits_release_ ? await_release() : Result<void>(); !released) {
    return released;
  }
  if (last_write_.kind == LastWrite::Kind::kAny) {
    return loader.load(dataset);
  }
  if (last_write_.kind == LastWrite::Kind::kTransaction) {
    return load_with_transaction(dataset, loader);
  }
  const auto is_last = [this](const rdb::Key& key) { return key.name == source_.largest_string; };
  return loader.load(dataset, std::not_fn(is_last)).and_then([&] {
    return loader.load(dataset, is_last);
  });
}

Result<void> RestorePlan::load_with_transaction(const Dataset& dataset, Loader& loader) const {
  auto& target = to_.target;
  WriteSizer sizer;
  std::uint64_t bytes = 0;
  std::vector<Target::OnReply> queued;
  target.select(database_);
  loader.redirect([&](const rdb::Key& key, Arguments request, Target::OnReply on_reply) {
    bytes += sizer.add(key, request).bytes;
    if (bytes < last_write_.room) {
      return target.send(request, std::move(on_reply));
    }
    if (queued.empty() && target.drain()) {
      target.send({"MULTI"}, [](const wire::Reply&) {});
    }
    queued.push_back(std::move(on_reply));
    target.send(request, [](const wire::Reply&) {});
  });
  const auto is_last = [this](const rdb::Key& key) {
    return source_.partition_of(key.name) == last_write_.partition;
  };
  auto loaded =
      source_.partitions.size() > 1 ? loader.load(dataset, std::not_fn(is_last)) : Result<void>();
  loaded = loaded.and_then([&] { return loader.load(dataset, is_last); });
  loader.redirect(nullptr);
  if (!loaded || queued.empty()) {
    return loaded;
  }
  return target.call({"EXEC"}).and_then([&queued](const wire::Reply& replies) -> Result<void> {
    if (replies.elements.size() != queued.size()) {
      return fail(ErrorCode::kIo, "the target did not execute the last transaction");
    }
    for (std::size_t i = 0; i < queued.size(); ++i) {
      queued[i](replies.elements[i]);
    }
    return {};
  });
}

}  // namespace kvorum::app::importer
