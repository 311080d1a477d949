// XDELEX, XACKDEL, and trimming with DELREF or ACKED.
#include "kv/commands/streams/stream_delete.h"

#include <algorithm>
#include <vector>

#include "base/ascii.h"
#include "kv/base/number.h"

namespace kvorum::kv::streams {
namespace {

enum DeleteReply : std::int64_t { kNoSuchEntry = -1, kEntryDeleted = 1, kStillReferenced = 2 };

// Applies a policy to the groups of the stream at the first argument.
class GroupReferences {
 public:
  GroupReferences(const CallStep& step, const Stream& stream, DeletePolicy policy)
      : step_(step), stream_(stream), policy_(policy) {
    if (policy != DeletePolicy::kKeepRef) {
      groups_ = stream.groups();
    }
    for (const auto& group : groups_) {
      read_by_all_ = std::min(read_by_all_, group.last_delivered);
    }
  }

  // No entry above this ID may be deleted.
  StreamId last_deletable() const {
    return policy_ == DeletePolicy::kAcked ? read_by_all_ : kMaxStreamId;
  }

  // Returns whether the entry may be deleted, after removing the references that DELREF removes.
  bool release(StreamId id) {
    if (id > last_deletable()) {
      return false;
    }
    for (const auto& group : groups_) {
      work::charge(work::kLookupNs);
      if (!stream_.find_pending(group, id)) {
        continue;
      }
      if (policy_ == DeletePolicy::kAcked) {
        return false;
      }
      Change(step_, step_.arg(0), Change::kGroups).erase_pending(group, id);
    }
    return true;
  }

 private:
  const CallStep& step_;
  Stream stream_;
  DeletePolicy policy_;
  std::vector<ConsumerGroup> groups_;  // only their numbers are valid after a change
  StreamId read_by_all_ = kMaxStreamId;
};

struct DeleteOptions {
  std::optional<DeletePolicy> policy;
  Span ids;  // positions of arguments
};

// [KEEPREF|DELREF|ACKED] IDS count id ..., in any order.
Result<DeleteOptions> parse_delete_options(const CallStep& step, std::size_t at) {
  DeleteOptions options;
  while (at < step.count()) {
    const auto word = step.arg(at++);
    if (const auto policy = parse_delete_policy(word); policy && !options.policy) {
      options.policy = policy;
      continue;
    }
    if (!same_word(word, "IDS") || at == step.count()) {
      return fail(ErrorCode::kSyntax);
    }
    const auto count = parse_integer(step.arg(at++)).value_or(0);
    if (count < 1) {
      return fail(ErrorCode::kGeneric, "Number of IDs must be a positive integer");
    }
    if (static_cast<std::size_t>(count) > step.count() - at) {
      return fail(ErrorCode::kGeneric, "The `numids` parameter must match the number of arguments");
    }
    options.ids = {at, at + static_cast<std::size_t>(count)};
    at = options.ids.end;
  }
  if (options.ids.size() == 0) {
    return fail(ErrorCode::kGeneric, "IDS option is required");
  }
  return options;
}

// XDELEX, or XACKDEL, which deletes only the entries that it acknowledges.
void delete_listed(const CallStep& step, bool acknowledges) {
  const auto key = step.arg(0);
  const auto found = find_stream(step, key);
  const auto options = parse_delete_options(step, acknowledges ? 2 : 1);
  if (refused(step, found) || refused(step, options)) {
    return;
  }
  const auto& stream = *found;
  const auto group = stream && acknowledges ? stream->group(step.arg(1)) : std::nullopt;
  if (!stream || (acknowledges && !group)) {
    step.reply.array(options->ids.size());
    for (auto left = options->ids.size(); left > 0; --left) {
      step.reply.integer(kNoSuchEntry);
    }
    return;
  }
  const auto ids = parse_ids(step, options->ids);
  if (refused(step, ids)) {
    return;
  }
  GroupReferences references(step, *stream, options->policy.value_or(DeletePolicy::kKeepRef));
  const auto size_before = stream->size();
  step.reply.array(ids->size());
  for (const auto id : *ids) {
    work::charge(work::kKeyChangeNs);
    if (group && !Change(step, key, Change::kGroups).erase_pending(*group, id)) {
      step.reply.integer(kNoSuchEntry);
    } else if (!references.release(id)) {
      step.reply.integer(kStillReferenced);
    } else if (stream->find(id)) {
      Change(step, key, Change::kEntries).erase(id);
      step.reply.integer(kEntryDeleted);
    } else {
      step.reply.integer(acknowledges ? kEntryDeleted : kNoSuchEntry);
    }
  }
  if (stream->size() < size_before) {
    notify(step, {kStreamEvents, "xdel", key});
  }
}

}  // namespace

std::optional<DeletePolicy> parse_delete_policy(ByteView word) {
  if (same_word(word, "KEEPREF")) {
    return DeletePolicy::kKeepRef;
  }
  if (same_word(word, "DELREF")) {
    return DeletePolicy::kDelRef;
  }
  return same_word(word, "ACKED") ? std::optional(DeletePolicy::kAcked) : std::nullopt;
}

std::size_t trim_with_policy(const CallStep& step, const Stream& stream, DeletePolicy policy,
                             std::size_t count, std::size_t candidates) {
  constexpr std::size_t kBatch = 256;
  GroupReferences references(step, stream, policy);
  auto left =
      std::min(candidates, stream.entries({kMinStreamId, references.last_deletable()}).size());
  std::size_t kept = 0;
  std::size_t removed = 0;
  std::vector<StreamId> ids;
  while (left > 0 && removed < count) {
    const auto batch = std::min({left, count - removed, kBatch});
    left -= batch;
    ids.clear();
    stream.each({kept, kept + batch},
                [&ids](const StreamEntry& entry) { ids.push_back(entry.id); });
    for (const auto id : ids) {
      work::charge(work::kKeyChangeNs);
      if (references.release(id)) {
        Change(step, step.arg(0), Change::kEntries).trim_at(kept);
        ++removed;
      } else {
        ++kept;
      }
    }
  }
  return removed;
}

}  // namespace kvorum::kv::streams

namespace kvorum::kv::calls {

void xdelex(const CallStep& step) { streams::delete_listed(step, false); }
void xackdel(const CallStep& step) { streams::delete_listed(step, true); }

}  // namespace kvorum::kv::calls
