#include "twin/workload.h"

#include "kv/base/kept_reply.h"
#include "model/calls.h"
#include "model/transaction.h"
#include "twin/catalog.h"

namespace kvorum::twin {
namespace {

bool allowed_in_transaction(Op op) {
  return !walks_keyspace(op) && op != Op::kSearch && op != Op::kLoadScript &&
         op != Op::kForgetScripts && op != Op::kLoadLibrary && op != Op::kDropLibraries;
}

bool can_put_back(ByteView name) { return name == "lpush" || name == "rpush" || name == "zadd"; }

}  // namespace

Workload::Request::Request(const Command& command) : op(command.op) { encode(command, encoded); }

Workload::Workload(Random& random, std::size_t max_value_bytes)
    : random_(random),
      max_value_bytes_(max_value_bytes),
      arguments_(random, now_),
      grammar_(random, arguments_) {}

Step Workload::next(const kv::Machine& machine) {
  description_.clear();
  now_ = now_ + static_cast<std::int64_t>(random_.below(random_.one_in(100) ? 5000 : 20));
  Step step;
  step.entry = {Term(1), machine.applied().next(), EntryType::kCommands, now_, last_payload_};
  if (random_.one_in(50)) {
    description_ = "the last run again\n";
    return step;
  }
  RunHead head{ClientId(1 + random_.below(3))};
  head.version = kNewestVersion;
  head.first_seq = machine.next_of(head.client);
  Bytes body;
  std::vector<Bytes> ahead;  // reads that wait for the next write
  for (auto left = 1 + random_.below(8); left > 0; --left) {
    auto [op, encoded] = request(machine);
    const auto seq = head.first_seq + head.count;
    if (is_write(op)) {
      for (auto& read : std::exchange(ahead, {})) {
        step.pipelined.push_back({seq, false, std::move(read)});
      }
      body += encoded;
      ++head.count;
    } else if (walks_keyspace(op)) {
      step.reads.push_back(std::move(encoded));
    } else if (head.count > 0 && ahead.empty() && !random_.one_in(4)) {
      step.pipelined.push_back({seq - 1, true, std::move(encoded)});
    } else {
      ahead.push_back(std::move(encoded));
    }
  }
  step.reads.insert(step.reads.end(), ahead.begin(), ahead.end());
  if (head.count == 0) {
    step.entry.type = EntryType::kEmpty;
    step.entry.payload = share({});
    return step;
  }
  head.bytes = static_cast<std::uint32_t>(body.size());
  Bytes payload;
  encode(head, payload);
  step.entry.payload = last_payload_ = share(payload + body);
  return step;
}

Workload::Request Workload::request(const kv::Machine& machine) {
  if (random_.one_in(20)) {
    watch(machine);
  }
  if (random_.one_in(15)) {
    return transaction(machine, false);
  }
  return random_.one_in(15) ? once(machine) : command(machine, [](Op) { return true; });
}

Workload::Request Workload::command(const kv::Machine& machine, bool (*allowed)(Op)) {
  for (;;) {
    const auto args = grammar_.command();
    auto parsed = parse(args, max_value_bytes_, random_.seed());
    if (!parsed || !allowed(parsed->op)) {
      continue;
    }
    const bool may_have_version =
        parsed->op == Op::kSet || (parsed->op == Op::kDel && parsed->args.size() == 1);
    if (may_have_version && random_.one_in(8)) {
      parsed->flags |= kIfVersion;
      parsed->number2 = static_cast<std::int64_t>(machine.version_of(parsed->args[0]).packed);
      description_ += fmt::format("kv.if {} ", parsed->number2);
    }
    if (parsed->op == Op::kCall && can_put_back(args[0]) && total_ % 5 == 0) {
      parsed->flags |= kRestoresDeadline;
      parsed->number2 = now_.value() + static_cast<std::int64_t>(total_ % 7) * 1000 - 1000;
      description_ += fmt::format("(put back with the deadline {}) ", parsed->number2);
    }
    if (args[0] == "dump") {
      keep_dump(machine, *parsed);
    }
    description_ += fmt::format("{}\n", fmt::join(args, " "));
    ++counts_[args[0]];
    ++total_;
    return Request(*parsed);
  }
}

void Workload::keep_dump(const kv::Machine& machine, const Command& dump) {
  Bytes reply;
  kv::ReplyRecorder recorder(reply);
  machine.read(dump, {}, recorder);
  if (reply.starts_with('$')) {
    arguments_.keep_dump(Bytes(Reader(ByteView(reply).substr(1)).bytes()));
  }
}

void Workload::watch(const kv::Machine& machine) {
  const auto key = arguments_.generate("key");
  put_condition(key, machine.version_of(key), watched_);
  if (machine.version_of(key) == Version()) {
    // Often a WATCH from long ago, so that the key may have come and gone since.
    const auto now = machine.applied().value();
    put_absent_key(key, Index(random_.one_in(2) ? now : random_.below(now + 1)), watched_absent_);
  }
}

Workload::Request Workload::transaction(const kv::Machine& machine, bool logged) {
  description_ += "multi\n";
  Command exec;
  exec.number = static_cast<std::int64_t>(1 + random_.below(5));
  Bytes commands;
  for (auto left = exec.number; left > 0; --left) {
    const auto inner = command(machine, allowed_in_transaction);
    commands += inner.encoded;
    logged = logged || is_write(inner.op);
  }
  description_ += "exec\n";
  const auto conditions = std::exchange(watched_, {});
  exec.op = logged ? Op::kExec : Op::kExecRead;
  exec.args = {conditions, commands};
  if (logged && exec.number > 1 && total_ % 3 == 0) {  // twins must agree on its size
    limit_memory(exec, std::size_t{1024} << total_ % 11);
    exec.flags |= kCheckedOnce;
    description_ += fmt::format("(limited to {} KiB)\n", exec.memory_limit_kb);
  }
  const auto absent = std::exchange(watched_absent_, {});
  if (!absent.empty() && !random_.one_in(8)) {  // otherwise as before cluster version 6
    exec.op = logged ? Op::kExecWatched : Op::kExecRead;
    exec.args.push_back(absent);
  }
  return Request(exec);
}

Workload::Request Workload::once(const kv::Machine& machine) {
  // No user: the opcodes from before cluster version 6.
  const auto user = random_.pick({"ann", "ann", "ann", "ann", "bob", ""});
  description_ += fmt::format("as '{}': ", user);
  Command wrapper;
  wrapper.number = static_cast<std::int64_t>(1 + random_.below(2));
  if (random_.one_in(4)) {
    const bool closes = random_.one_in(8);
    wrapper.op = closes ? Op::kCloseClient : Op::kOpenClient;
    if (!user.empty()) {
      wrapper.op = Op::kUserClient;
      wrapper.number2 = closes ? 1 : 0;
      wrapper.args = {user};
    }
    description_ += fmt::format("kv.once {} {}\n", closes ? "close" : "open", wrapper.number);
    return Request(wrapper);
  }
  wrapper.op = user.empty() ? Op::kOnce : Op::kUserOnce;
  wrapper.number2 =
      random_.one_in(4) ? once_seq_ - static_cast<std::int64_t>(random_.below(4)) : ++once_seq_;
  const auto answered = std::to_string(random_.one_in(3) ? wrapper.number2 - 2 : 0);
  description_ += fmt::format("kv.once {} {}:{} ", wrapper.number, wrapper.number2, answered);
  const auto inner = random_.one_in(3) ? transaction(machine, true) : command(machine, is_write);
  wrapper.args = {inner.encoded, answered};
  if (!user.empty()) {
    wrapper.args.push_back(user);
  }
  return Request(wrapper);
}

}  // namespace kvorum::twin
