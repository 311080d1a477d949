#include "node/reporting/stats/slow_log.h"

#include <algorithm>
#include <bit>
#include <map>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "commands/arguments.h"
#include "commands/command_table.h"
#include "commands/subcommands.h"
#include "kv/base/number.h"
#include "node/base/resources/memory_plan.h"

namespace kvorum::node {
namespace {

constexpr std::int64_t kShownEntries = 10;  // unless SLOWLOG GET is asked for more
constexpr ByteView kEvent = "command";      // the only one that LATENCY knows

constexpr ByteView kSlowHelp[] = {
    "SLOWLOG <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "GET [<count>]",
    "    Return the newest entries, 10 by default; -1 means all. Each has its id, Unix",
    "    time, duration in microseconds, arguments, and the client's address and name.",
    "LEN",
    "    Count the entries.",
    "RESET",
    "    Delete all entries.",
    "HELP",
    "    Print this help.",
};
constexpr ByteView kLatencyHelp[] = {
    "LATENCY <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "DOCTOR",
    "    Return a readable report of latency spikes.",
    "HISTOGRAM [<command> ...]",
    "    Return a cumulative histogram of latencies in microseconds.",
    "HISTORY <event>",
    "    Return the longest request of each second. The only event is 'command'.",
    "LATEST",
    "    Return the latest and the longest of these.",
    "RESET [<event> ...]",
    "    Delete the recorded latency spikes.",
    "HELP",
    "    Print this help.",
};

constexpr std::int64_t kMaxThresholdUs = std::int64_t{1} << 50;  // fits a Duration

constexpr SubcommandForm kSlowForms[] = {
    {"GET", 2, 3}, {"LEN", 2, 2}, {"RESET", 2, 2}, {"HELP", 2, 2}};
constexpr SubcommandForm kLatencyForms[] = {
    {"DOCTOR", 2, 2}, {"HISTOGRAM", 2, kUnlimitedArguments}, {"HISTORY", 3, 3},
    {"LATEST", 2, 2}, {"RESET", 2, kUnlimitedArguments},     {"HELP", 2, 2}};

ByteView without_subcommand(ByteView name) { return name.substr(0, name.find('|')); }

template <std::size_t N>
void reply_lines(const ByteView (&lines)[N], ReplyWriter& reply) {
  reply.array(N);
  for (const auto line : lines) {
    reply.status(line);
  }
}

}  // namespace

// Its arguments keep a whole block alive.
std::size_t SlowLog::Entry::memory_bytes() const {
  const auto block = std::max<std::size_t>(brief.all.size, ArgumentBlocks::kBlockBytes);
  return sizeof(Entry) + client.address.size() + client.name.size() +
         (brief.all.size > 0 ? block : 0);
}

void SlowLog::end_turn(Instant end, Now now, const std::function<Client(ConnId)>& client) {
  const auto seconds = now.wall.value() / 1000;
  const auto microseconds = [end](Instant arrived) {
    return std::chrono::duration_cast<std::chrono::microseconds>(end - arrived).count();
  };
  // Requests that would at once be displaced from the log only use up their ids.
  const auto slow_before =
      end - std::chrono::microseconds(std::min(settings.log_above_us, kMaxThresholdUs));
  const auto is_slow = [&](const Answered& one) {
    return settings.log_above_us >= 0 && settings.most_kept > 0 && one.arrived <= slow_before;
  };
  auto slow_left = std::count_if(open_.begin(), open_.end(), is_slow);
  for (auto one = open_.begin(); slow_left > 0; ++one) {
    if (is_slow(*one) && slow_left-- <= settings.most_kept) {
      entries_.push_front({next_id_, seconds, microseconds(one->arrived), one->brief,
                           client(one->conn), one->keyspace});
      bytes_ += entries_.front().memory_bytes();
      while (std::ssize(entries_) > settings.most_kept || bytes_ > kSlowLogBytes) {
        bytes_ -= entries_.back().memory_bytes();
        entries_.pop_back();
      }
    }
    next_id_ += is_slow(*one) ? 1 : 0;
  }
  for (auto first = open_.begin(), next = first; first != open_.end(); first = next) {
    next = std::find_if(first, open_.end(), [first](const Answered& one) {
      return one.arrived != first->arrived || one.brief.spec != first->brief.spec;
    });
    const auto taken = microseconds(first->arrived);
    const auto power = std::bit_width(static_cast<std::uint64_t>(std::max<std::int64_t>(taken, 0)));
    histograms_[first->brief.spec][std::min<std::size_t>(power, kPowers - 1)] +=
        static_cast<std::uint64_t>(next - first);
    const auto spike = taken / 1000;
    if (settings.spike_ms > 0 && spike >= settings.spike_ms) {
      if (spikes_.empty() || spikes_.back().seconds != seconds) {
        spikes_.push_back({seconds, 0});
      }
      spikes_.back().milliseconds = std::max(spikes_.back().milliseconds, spike);
      longest_ms_ = std::max(longest_ms_, spike);
      if (spikes_.size() > kSpikes) {
        spikes_.pop_front();
      }
    }
  }
  open_.clear();
}

void SlowLog::answer(std::span<const ByteView> args, ReplyWriter& reply, const Filter& shows) {
  same_word(args[0], "SLOWLOG") ? slowlog(args, shows, reply) : latency(args, reply);
}

void SlowLog::slowlog(std::span<const ByteView> args, const Filter& shows, ReplyWriter& reply) {
  const auto word = check_subcommand(args, kSlowForms);
  if (!word) {
    return reply.error(word.error());
  }
  if (*word == "HELP") {
    return reply_lines(kSlowHelp, reply);
  }
  if (*word == "LEN") {
    return reply.integer(std::ssize(visible(shows)));
  }
  if (*word == "RESET") {
    entries_.clear();
    bytes_ = 0;
    return reply.status("OK");
  }
  const auto count = args.size() == 3 ? kv::parse_integer(args[2]) : kShownEntries;
  if (!count || *count < -1) {
    return reply.error({ErrorCode::kGeneric, "count should be greater than or equal to -1"});
  }
  tell(*count, shows, reply);
}

std::vector<const SlowLog::Entry*> SlowLog::visible(const Filter& shows) const {
  std::vector<const Entry*> found;
  for (const auto& entry : entries_) {
    if (!shows || shows(*entry.brief.spec, entry.keyspace)) {
      found.push_back(&entry);
    }
  }
  return found;
}

// The arguments as far as they were kept.
void SlowLog::tell(std::int64_t count, const Filter& shows, ReplyWriter& reply) const {
  const auto entries = visible(shows);
  const auto most =
      count < 0 ? entries.size() : std::min(entries.size(), static_cast<std::size_t>(count));
  reply.array(most);
  for (std::size_t i = 0; i < most; ++i) {
    const auto& [id, seconds, microseconds, brief, client, keyspace] = *entries[i];
    reply.array(6);
    reply.integer(id);
    reply.integer(seconds);
    reply.integer(microseconds);
    const auto words = brief.words();
    reply.array(words.size());
    for (const auto& word : words) {
      reply.bulk(word);
    }
    reply.bulk(client.address);
    reply.bulk(client.name);
  }
}

void SlowLog::latency(std::span<const ByteView> args, ReplyWriter& reply) {
  const auto word = check_subcommand(args, kLatencyForms);
  if (!word) {
    return reply.error(word.error());
  }
  if (*word == "HELP") {
    return reply_lines(kLatencyHelp, reply);
  }
  if (*word == "DOCTOR") {
    return reply.bulk(doctor());
  }
  if (*word == "HISTOGRAM") {
    return histogram(args.subspan(2), reply);
  }
  const bool known = args.size() == 2 || std::any_of(args.begin() + 2, args.end(), [](auto one) {
                       return same_word(one, kEvent);
                     });
  if (*word == "RESET") {
    const bool some = known && !spikes_.empty();
    if (some) {
      spikes_.clear();
      longest_ms_ = 0;
    }
    return reply.integer(some ? 1 : 0);
  }
  if (*word == "LATEST") {
    reply.array(spikes_.empty() ? 0 : 1);
    if (!spikes_.empty()) {
      reply.array(4);
      reply.bulk(kEvent);
      reply.integer(spikes_.back().seconds);
      reply.integer(spikes_.back().milliseconds);
      reply.integer(longest_ms_);
    }
    return;
  }
  reply.array(known ? spikes_.size() : 0);
  for (std::size_t i = 0; known && i < spikes_.size(); ++i) {
    reply.array(2);
    reply.integer(spikes_[i].seconds);
    reply.integer(spikes_[i].milliseconds);
  }
}

// Reports the named commands with their subcommands, or all commands that were answered.
void SlowLog::histogram(std::span<const ByteView> names, ReplyWriter& reply) const {
  std::map<ByteView, const Histogram*> by_name;
  // tidy: allow pure, because the rows are sorted by name
  for (const auto& [row, counts] : histograms_) {
    const auto is_named = [full = row->name](ByteView name) {
      return same_word(name, full) || same_word(name, without_subcommand(full));
    };
    if (names.empty() || std::ranges::any_of(names, is_named)) {
      by_name[row->name] = &counts;
    }
  }
  reply.map(by_name.size());
  for (const auto& [name, found] : by_name) {
    const auto& counts = *found;
    std::uint64_t calls = 0;
    std::size_t buckets = 0;
    for (const auto count : counts) {
      calls += count;
      buckets += count > 0 ? 1 : 0;
    }
    reply.bulk(name);
    reply.map(2);
    reply.bulk("calls");
    reply.integer(static_cast<std::int64_t>(calls));
    reply.bulk("histogram_usec");
    reply.map(buckets);
    calls = 0;
    for (std::size_t power = 0; power < counts.size(); ++power) {
      calls += counts[power];
      if (counts[power] > 0) {
        reply.integer(std::int64_t{1} << power);
        reply.integer(static_cast<std::int64_t>(calls));
      }
    }
  }
}

std::string SlowLog::doctor() const {
  if (settings.spike_ms == 0) {
    return "Latency monitoring is disabled. Enable it with CONFIG SET latency-monitor-threshold "
           "<milliseconds>.";
  }
  if (spikes_.empty()) {
    return fmt::format("No request took {} ms or more.", settings.spike_ms);
  }
  return fmt::format(
      "In {} recent one-second intervals a request took {} ms or more; the longest took {} ms. "
      "SLOWLOG GET lists slow requests. If writes are slow and reads are not, check the disk and "
      "the network: KV.STATUS shows nodes that lag.",
      spikes_.size(), settings.spike_ms, longest_ms_);
}

}  // namespace kvorum::node
