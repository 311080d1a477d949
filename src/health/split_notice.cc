#include <fmt/format.h>

#include <string>

#include "health/problems.h"
#include "text/counts.h"

namespace kvorum::status {
namespace {

std::string split_count_text(const SplitFacts::Count& count, ByteView effect) {
  return fmt::format("{} would have {}{}.", counted(count.commands, "command", Digits::kWithCommas),
                     effect, count.commands == 0 ? "" : ", most recently " + count.last);
}

}  // namespace

Problem split_notice(const SplitFacts& split) {
  const auto layout = fmt::format("{} partitions with scope={}", split.partitions, split.scope);
  const auto command = "KV.KEYSPACE SPLIT " + split.keyspace;
  const auto counts = split_count_text(split.crossslot, "failed with CROSSSLOT") + ' ' +
                      split_count_text(split.non_atomic, "lost atomicity");
  const auto choice = fmt::format(
      "{}. To drop the plan, run `{} CANCEL`.",
      split.crossslot.commands == 0
          ? fmt::format("To split it, run `{} START`", command)
          : "Give the keys of each failing command one hash tag, and repeat PLAN to count again",
      command);
  Problem notice{"split-plan", kNotice,
                 fmt::format("Keyspace '{}' has a plan for {}.", split.keyspace, layout), counts,
                 choice};
  notice.keyspaces = {split.keyspace};
  if (split.phase == SplitPhase::kCancelled) {
    notice.kind = "split-cancelled";
    notice.cause = fmt::format("The split of keyspace '{}' into {} was cancelled: {}.",
                               split.keyspace, layout, split.reason);
  } else if (split.phase != SplitPhase::kPlan) {
    notice.kind = "split-running";
    notice.cause = fmt::format("Keyspace '{}' is being split into {}.", split.keyspace, layout);
    notice.effect = fmt::format("Phase {}, with {} of {} ready. {}", to_string(split.phase),
                                split.ready_replicas, counted(split.replicas, "replica"), counts);
    notice.remedy = "Keep all members up, and wait for it with `kvorum members wait`.";
  }
  return notice;
}

}  // namespace kvorum::status
