#include "node/features/blocking/commands.h"

#include <algorithm>

#include "kv/base/kept_reply.h"
#include "kv/commands/collections/blocking_pop.h"
#include "kv/storage/table.h"
#include "node/features/blocking/reply_values.h"
#include "node/features/blocking/stream_command.h"

namespace kvorum::node {
namespace {

// A command that puts elements back takes no further one once it has this size.
constexpr std::size_t kPutBackBytes = std::size_t{256} << 10;

// The reply of LLEN or ZCARD. Empty while the value is on disk.
std::optional<ReplyValues> read_length(Partition& partition, const WaitSource& source) {
  const auto call = source.kind == WaitSource::Kind::kList ? Call::llen : Call::zcard;
  const auto length = make_call(call, {source.key});
  if (!partition.cold().fetch_values(length, ConnId())) {
    return std::nullopt;
  }
  ReplyValues reply;
  partition.machine().read(length, {}, reply);
  return reply;
}

class PopCommand final : public BlockingCommand {
 public:
  using Form = kv::BlockingPop::Form;

  PopCommand(const Command& command, const kv::BlockingPop& pop)
      : BlockingCommand(command), pop_(pop) {
    const auto kind = pop.sorted ? WaitSource::Kind::kSortedSet : WaitSource::Kind::kList;
    for (const auto key : key_args(command).subspan(pop.first_key, pop.keys)) {
      demand_.sources.push_back({Bytes(key), kind});
    }
    demand_.count = std::min(pop.count, Demand::kMaxCount);
    timeout_ms_ = pop.timeout_ms;
  }

  std::optional<Form> pop_form() const override { return pop_.form; }

  Readiness inspect(Partition& partition) override {
    for (const auto& source : demand_.sources) {
      const auto length = read_length(partition, source);
      if (!length) {
        return Readiness::kUnknown;
      }
      if (length->failed || length->number > 0) {
        return length->failed ? Readiness::kMustRun : Readiness::kAvailable;
      }
    }
    return Readiness::kEmpty;
  }

  Command for_source(std::size_t source) const override {
    auto narrow = command();
    const auto keys = narrow.args.begin() + static_cast<std::ptrdiff_t>(pop_.first_key);
    *keys = demand_.sources[source].key;
    narrow.args.erase(keys + 1, keys + static_cast<std::ptrdiff_t>(pop_.keys));
    if (pop_.form == Form::kMany) {
      narrow.args[pop_.first_key - 1] = "1";
    }
    return narrow;
  }

  void note_deadline(const kv::Table& table, std::optional<std::size_t> source) override {
    const kv::Row* row = nullptr;
    const auto end = source ? *source + 1 : demand_.sources.size();
    for (auto i = source.value_or(0); i < end && row == nullptr; ++i) {
      row = table.find(demand_.sources[i].key);
    }
    deadline_ = row != nullptr ? table.deadline(*row) : std::nullopt;
  }

  std::vector<Bytes> put_back(ByteView reply) const override {
    if (pop_.form == Form::kMove) {
      return {};  // the element is safe in its destination
    }
    ReplyValues popped;  // the key, then each element or each member and score
    kv::replay_own(reply, popped);
    const auto call = pop_.sorted ? Call::zadd : pop_.front ? Call::lpush : Call::rpush;
    std::vector<Bytes> commands;
    for (auto left = popped.strings.size(); left > 1;) {
      auto push = make_call(call, {popped.strings.front()});
      if (deadline_) {
        push.flags |= kRestoresDeadline;
        push.number2 = deadline_->value();
      }
      if (pop_.sorted) {
        push.args.emplace_back("NX");  // a member that was added again keeps its newer score
      }
      for (std::size_t bytes = 0; left > 1 && bytes < kPutBackBytes;) {
        if (pop_.sorted) {
          push.args.emplace_back(popped.strings[--left]);
        }
        push.args.emplace_back(popped.strings[--left]);
        bytes += sizeof(ByteView) + push.args.back().size();
      }
      commands.push_back(encoded(push));
    }
    return commands;
  }

 private:
  kv::BlockingPop pop_;
  std::optional<WallMs> deadline_;
};

}  // namespace

Result<std::unique_ptr<BlockingCommand>> parse_blocking_command(const Command& command) {
  if (cmd::spec_of(command).group == cmd::Group::kStream) {
    return parse_stream_command(command);
  }
  return kv::parse_blocking_pop(command).transform(
      [&](const kv::BlockingPop& pop) -> std::unique_ptr<BlockingCommand> {
        return std::make_unique<PopCommand>(command, pop);
      });
}

std::optional<std::size_t> supply_of(Partition& partition, const WaitSource& source,
                                     std::size_t limit) {
  if (source.kind == WaitSource::Kind::kStream || source.kind == WaitSource::Kind::kStreamGroup) {
    return stream_supply(partition, source, limit);
  }
  const auto length = read_length(partition, source);
  if (!length) {
    return std::nullopt;
  }
  return std::min(static_cast<std::size_t>(length->number), limit);
}

}  // namespace kvorum::node
