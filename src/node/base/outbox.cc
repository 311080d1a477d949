#include "node/base/outbox.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/fiber.h"
#include "kv/machine/evaluation/effects.h"
#include "model/entry.h"
#include "model/keys.h"

namespace kvorum::node {
namespace {

constexpr int kMaxLeaderChanges = 2;
// Many long commands are divided into buffers of about this size. Each becomes a run.
constexpr std::size_t kRunBufferBytes = std::size_t{1} << 20;
constexpr std::size_t kMaxSpareBytes = std::size_t{256} << 10;
// Of an encoded command: the usual size of its fields, and of the length of an argument.
constexpr std::size_t kCommandFieldBytes = 8;
constexpr std::size_t kArgumentLengthBytes = 2;

Command refusal_of(const Command& command) {
  // An earlier attempt of a KV.ONCE command may have taken effect.
  const auto code = is_once(command.op) ? ErrorCode::kUnknown : ErrorCode::kNoLeader;
  return {.op = Op::kRefuse,
          .number = static_cast<std::int64_t>(code),
          .args = {"two leaders failed before they had run this command; it was not sent again"}};
}

void withdraw_from(Outbox::Run& run) {
  Reader reader(*run.bytes);
  auto head = decode_run_head(reader).value();
  Bytes commands;
  Command command;
  run.needs_evaluation = run.has_abandoned = false;
  for (const auto owner : run.owners) {
    CHECK(decode(reader, command));
    const bool evaluated = kv::needs_evaluation(command);
    const bool withdrawn = evaluated && (!owner || run.leader_changes >= kMaxLeaderChanges);
    run.needs_evaluation = run.needs_evaluation || (evaluated && !withdrawn);
    encode(withdrawn ? refusal_of(command) : command, commands);
  }
  head.bytes = static_cast<std::uint32_t>(commands.size());
  Bytes bytes;
  encode(head, bytes);
  run.bytes = share(std::move(bytes += commands));
}

}  // namespace

void Outbox::push(const Command& command, ConnId owner) {
  auto bytes = kCommandFieldBytes;
  for (const auto arg : command.args) {
    bytes += kArgumentLengthBytes + arg.size();
  }
  if (open_bytes_.empty() || open_bytes_.size() + bytes > open_bytes_.capacity()) {
    make_room(bytes);
  }
  encode(command, open_bytes_);
  add_open(command, open_bytes_.size(), owner);
}

void Outbox::make_room(std::size_t bytes) {
  if (open_bytes_.size() > kRunBufferBytes / 2) {
    filled_bytes_ += open_bytes_.size();
    filled_.push_back({std::exchange(open_bytes_, {}), open_.size()});
    expected_bytes_ = kRunBufferBytes;
  }
  // With room for the head: a run that is sent whole is never copied.
  const auto used = std::max(open_bytes_.size(), kRunHeadBytes);
  // For a whole number of such commands, and some short ones behind them.
  const auto commands = std::max<std::size_t>((expected_bytes_ + bytes / 2) / bytes, 1);
  open_bytes_.reserve(used + commands * bytes + std::min(bytes / 8, kMaxSpareBytes));
  open_bytes_.resize(used);
}

void Outbox::adopt(Bytes encoded, ConnId owner) {
  open_bytes_.resize(std::max(open_bytes_.size(), kRunHeadBytes));
  Command command;
  Reader reader(encoded);
  CHECK(decode(reader, command), "a command that the node encoded itself");
  add_open(command, open_bytes_.size() + encoded.size(), owner);
  encoded.insert(0, open_bytes_);
  open_bytes_ = std::move(encoded);
}

inline void Outbox::add_open(const Command& command, std::size_t end, ConnId owner) {
  if (submitted_ != nullptr) {
    ++*submitted_;
  }
  if (command.op == Op::kSet && !limits_growth(command)) {
    return open_.push_back({end, owner});
  }
  const Fiber::NoYield no_yield;
  const bool evaluated = kv::needs_evaluation(command);
  open_.push_back({end, owner, evaluated, !evaluated && holds_finder(command)});
}

std::size_t Outbox::seal(std::uint32_t cluster_version) {
  const auto before = runs_.size();
  if (has_open()) {
    expected_bytes_ = std::min(open_bytes() + open_bytes() / 8, kRunBufferBytes);
  }
  std::size_t first = 0;
  for (auto& [buffer, end] : filled_) {
    close_buffer(buffer, std::span(open_).subspan(first, end - first), cluster_version);
    first = end;
  }
  close_buffer(open_bytes_, std::span(open_).subspan(first), cluster_version);
  filled_.clear();
  filled_bytes_ = 0;
  open_.clear();
  open_bytes_.clear();
  ++seals_;
  return runs_.size() - before;
}

void Outbox::close_buffer(Bytes& buffer, std::span<Open> commands, std::uint32_t cluster_version) {
  const auto bound = kMaxEntryBytes / 2;
  std::size_t from = 0, start = kRunHeadBytes;
  for (std::size_t i = 0; i < commands.size(); ++i) {
    const bool last = i + 1 == commands.size() || commands[i].alone || commands[i + 1].alone;
    if (last || i + 1 - from == kMaxEntryCommands || commands[i].end - start > bound) {
      close_piece(buffer, commands, from, i + 1, cluster_version);
      from = i + 1;
      start = commands[i].end;
    }
  }
}

void Outbox::close_piece(Bytes& buffer, std::span<Open> commands, std::size_t from, std::size_t to,
                         std::uint32_t cluster_version) {
  Run run;
  run.first_seq = next_seq_;
  run.owners.reserve(to - from);
  // A first piece that fills most of the buffer takes it over, and the rest is copied instead.
  const auto end = commands[to - 1].end;
  bool in_place = from == 0 && end > buffer.size() / 2;
  for (std::size_t i = from; i < to; ++i) {
    in_place = in_place && !commands[i].cancelled;
    run.needs_evaluation = run.needs_evaluation || commands[i].needs_evaluation;
  }
  Bytes bytes;
  if (in_place) {
    bytes = std::move(buffer);
    buffer = bytes.substr(end);
    bytes.resize(end);
    for (auto i = to - 1; i < commands.size(); ++i) {
      commands[i].end -= end;
    }
    // The log counts only the size. The spare pages of a long run were never touched.
    if (bytes.capacity() > 2 * bytes.size() && bytes.size() <= kMaxEntryBytes / 2) {
      bytes.shrink_to_fit();
    }
    for (std::size_t i = 0; i < to; ++i) {
      run.owners.push_back(commands[i].owner);
    }
  } else {
    bytes.reserve(end - (from == 0 ? kRunHeadBytes : commands[from - 1].end) + kRunHeadBytes);
    bytes.resize(kRunHeadBytes);
    for (std::size_t i = from; i < to; ++i) {
      const auto begin = i == 0 ? kRunHeadBytes : commands[i - 1].end;
      if (!commands[i].cancelled) {
        bytes.append(buffer, begin, commands[i].end - begin);
        run.owners.push_back(commands[i].owner);
      }
    }
  }
  if (run.owners.empty()) {
    return;
  }
  Bytes head;
  encode(RunHead{client_, run.first_seq, static_cast<std::uint32_t>(run.owners.size()),
                 static_cast<std::uint32_t>(bytes.size() - kRunHeadBytes), cluster_version},
         head);
  bytes.replace(0, kRunHeadBytes, head);
  next_seq_ += run.owners.size();
  closed_bytes_ += bytes.size();
  run.bytes = share(std::move(bytes));
  runs_.push_back(std::move(run));
}

ConnId Outbox::owner(std::uint64_t seq) const {
  for (const auto& run : runs_) {  // nearly always the first
    if (seq <= run.last_seq()) {
      return seq >= run.first_seq ? run.owners[seq - run.first_seq] : ConnId();
    }
  }
  return ConnId();
}

std::optional<std::uint64_t> Outbox::first_of(ConnId owner) const {
  for (const auto& run : runs_) {
    if (const auto at = std::find(run.owners.begin(), run.owners.end(), owner);
        at != run.owners.end()) {
      return run.first_seq + static_cast<std::uint64_t>(at - run.owners.begin());
    }
  }
  return std::nullopt;
}

bool Outbox::applied(std::uint64_t seq, std::vector<ConnId>& missed) {
  if (seq >= next_seq_) {
    return false;
  }
  while (done_ < seq && !runs_.empty()) {
    auto& run = runs_.front();
    const auto last = std::min(seq, run.last_seq());
    for (auto at = std::max(done_ + 1, run.first_seq); at < last || (at == last && at != seq);
         ++at) {
      if (auto& waiting = run.owners[at - run.first_seq]; waiting) {
        missed.push_back(waiting);
        waiting = ConnId();
      }
    }
    done_ = last;
    if (last < run.last_seq()) {
      run.owners[last - run.first_seq] = ConnId();
      break;
    }
    closed_bytes_ -= run.bytes->size();
    runs_.pop_front();
  }
  return true;
}

bool Outbox::passed(std::uint64_t next, std::vector<ConnId>& missed) {
  if (next <= done_ + 1) {
    return true;
  }
  const auto last = owner(next - 1);
  const bool known = applied(next - 1, missed);
  if (last) {
    missed.push_back(last);
  }
  return known;
}

void Outbox::on_leader_changed() {
  for (auto& run : runs_) {
    ++run.leader_changes;
  }
  may_withdraw_ = true;
}

bool Outbox::withdraw() {
  if (!std::exchange(may_withdraw_, false)) {
    return false;
  }
  bool any = false;
  for (auto& run : runs_) {
    if (run.needs_evaluation && (run.has_abandoned || run.leader_changes >= kMaxLeaderChanges)) {
      closed_bytes_ -= run.bytes->size();
      withdraw_from(run);
      closed_bytes_ += run.bytes->size();
      any = true;
    }
  }
  return any;
}

std::vector<ConnId> Outbox::owners() const {
  std::vector<ConnId> all;
  for (const auto& run : runs_) {
    all.insert(all.end(), run.owners.begin(), run.owners.end());
  }
  for (const auto& open : open_) {
    all.push_back(open.cancelled ? ConnId() : open.owner);
  }
  return all;
}

bool Outbox::abandon(ConnId owner) {
  for (auto& run : runs_) {
    for (auto& waiting : run.owners) {
      if (waiting == owner) {
        waiting = ConnId();
        run.has_abandoned = may_withdraw_ = true;
        return false;
      }
    }
  }
  for (auto& open : open_) {
    if (open.owner == owner && !open.cancelled) {
      open.cancelled = true;
      return true;
    }
  }
  return false;
}

}  // namespace kvorum::node
