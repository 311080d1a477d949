#include "node/reporting/audit/module.h"

#include <algorithm>
#include <functional>

#include "base/parse.h"
#include "commands/subcommands.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxAuditPrefixBytes = 4096;
// An audit that was not read for so long may be replaced by any other.
constexpr Duration kAuditAbandonedAfter = 60s;

// "N", or "N,N,N" with one number for each class.
bool parse_sample_rates(ByteView text, AuditSample& sample) {
  const auto commas = std::ranges::count(text, ',');
  for (auto& one_in : sample.one_in.values) {
    const auto comma = text.find(',');
    one_in = parse_number<std::uint64_t>(text.substr(0, comma)).value_or(0);
    text.remove_prefix(comma == ByteView::npos ? 0 : comma + 1);
  }
  return (commas == 0 || commas + 1 == std::ssize(kSampleClasses)) &&
         std::ranges::count(sample.one_in.values, 0U) == 0;
}

}  // namespace

AuditModule::AuditModule(const AuditRecorder::Deps& deps, Handlers& handlers,
                         KeyObservers& observers)
    : recorder_(deps) {
  handlers.on_reply(Handler::kKvAudit, std::bind_front(&AuditModule::run, this));
  observers.push_back(&recorder_);
}

void AuditModule::on_disconnect(ConnId conn) {
  if (auditor_ == conn) {
    auditor_.reset();
    recorder_.stop();
  }
}

void AuditModule::run(const Session& session, Args args, ReplyWriter& reply) {
  constexpr SubcommandForm kForms[] = {{"START", 4, 5}, {"READ", 2, 2}};
  const auto subcommand = check_subcommand(args, kForms);
  if (!subcommand) {
    return reply.error(subcommand.error());
  }
  if (*subcommand == "START") {
    const auto started = start(session, args);
    return started ? reply.status("OK") : reply.error(started.error());
  }
  if (auditor_ != session.id) {
    return refuse(reply, "no audit is running on this connection; send KV.AUDIT START");
  }
  reply.bulk(recorder_.recording()->take_batch());
}

Result<void> AuditModule::start(const Session& session, Args args) {
  const auto seed = parse_number<std::uint64_t>(args[2]);
  const auto prefix = args.size() > 4 ? args[4] : ByteView();
  if (!seed) {
    return fail(ErrorCode::kGeneric, "the seed must be an unsigned 64-bit integer");
  }
  AuditSample sample;
  if (!parse_sample_rates(args[3], sample)) {
    return fail(ErrorCode::kGeneric, "N must be a positive integer: one of N keys is recorded");
  }
  if (prefix.size() > kMaxAuditPrefixBytes) {
    return fail(ErrorCode::kGeneric, "the prefix is longer than {} bytes", kMaxAuditPrefixBytes);
  }
  // The same seed comes from a tool that has lost its connection.
  auto* const running = recorder_.recording();
  if (auditor_ && auditor_ != session.id && running->sample.seed != *seed &&
      running->since_last_poll() < kAuditAbandonedAfter) {
    return fail(ErrorCode::kRefused,
                "another audit is running on this node; wait for its end, or use CLIENT KILL ID {}",
                auditor_->value());
  }
  if (auditor_ == session.id && running->sample.seed == *seed && running->sample.prefix == prefix) {
    running->sample.one_in = sample.one_in;
    return {};
  }
  sample.seed = *seed;
  sample.prefix = prefix;
  auditor_ = session.id;
  recorder_.start(std::move(sample));
  return {};
}

}  // namespace kvorum::node
