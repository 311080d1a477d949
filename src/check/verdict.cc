#include "check/verdict.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "base/parse.h"
#include "base/units.h"
#include "model/spelling.h"

namespace kvorum::check {
namespace {

// The first name of a model is the one that is printed.
constexpr std::array<std::pair<std::string_view, ModelKind>, 32> kWords = {{
    {"linearizable", ModelKind::kLinearizable},
    {"sequential", ModelKind::kSequential},
    {"causal", ModelKind::kCausal},
    {"cc", ModelKind::kCc},
    {"ccv", ModelKind::kCcv},
    {"cm", ModelKind::kCm},
    {"read-your-writes", ModelKind::kReadYourWrites},
    {"monotonic-reads", ModelKind::kMonotonicReads},
    {"monotonic-writes", ModelKind::kMonotonicWrites},
    {"writes-follow-reads", ModelKind::kWritesFollowReads},
    {"prefix", ModelKind::kPrefix},
    {"convergence", ModelKind::kConvergence},
    {"durability", ModelKind::kDurability},
    {"program-order", ModelKind::kProgramOrder},
    {"levels", ModelKind::kLevels},
    {"queue", ModelKind::kQueue},
    {"strict-serializable", ModelKind::kStrictSerializable},
    {"serializable", ModelKind::kSerializable},
    {"snapshot-isolation", ModelKind::kSnapshotIsolation},
    {"si", ModelKind::kSnapshotIsolation},
    {"repeatable-read", ModelKind::kRepeatableRead},
    {"transactional-causal", ModelKind::kTransactionalCausal},
    {"tcc", ModelKind::kTransactionalCausal},
    {"read-committed", ModelKind::kReadCommitted},
    {"quorum", ModelKind::kQuorum},
    {"bank", ModelKind::kBank},
    {"counter", ModelKind::kCounter},
    {"set", ModelKind::kSet},
    {"set-full", ModelKind::kSetFull},
    {"long-fork", ModelKind::kLongFork},
    {"mutex", ModelKind::kMutex},
    {"eventual", ModelKind::kConvergence},
}};

std::optional<Model> parse_bound(std::string_view text) {
  if (text.ends_with('v')) {
    const auto versions = parse_number<std::int64_t>(text.substr(0, text.size() - 1)).value_or(-1);
    return versions < 0 ? std::nullopt
                        : std::optional(Model{ModelKind::kBoundedVersions, versions});
  }
  const auto age = parse_duration(text, {.max = Duration(kNever / 4)});
  return age ? std::optional(Model{ModelKind::kBoundedTime, age->count()}) : std::nullopt;
}

}  // namespace

std::optional<Model> parse_model(std::string_view word) {
  constexpr std::string_view kBounded = "bounded:";
  const auto standard = standard_spelling(word);
  word = standard;
  if (word.starts_with(kBounded)) {
    return parse_bound(word.substr(kBounded.size()));
  }
  for (const auto& [name, kind] : kWords) {
    if (name == word) {
      return Model{kind, 0};
    }
  }
  return std::nullopt;
}

std::string to_string(const Model& model) {
  if (model.kind == ModelKind::kBoundedVersions) {
    return fmt::format("bounded:{}v", model.bound);
  }
  if (model.kind == ModelKind::kBoundedTime) {
    return "bounded:" + format_duration(Duration(model.bound));
  }
  for (const auto& [name, kind] : kWords) {
    if (kind == model.kind) {
      return std::string(name);
    }
  }
  return "?";
}

const char* to_string(DependencyKind kind) {
  constexpr std::array kKindNames = {"ww", "wr", "rw", "realtime", "session"};
  return kKindNames[static_cast<std::size_t>(kind)];
}

std::string transaction_name(std::uint32_t index) { return fmt::format("T{}", index + 1); }

const char* to_string(Answer answer) {
  switch (answer) {
    case Answer::kOk:
      return "ok";
    case Answer::kViolation:
      return "violation";
    case Answer::kUnknown:
      return "unknown";
  }
  return "?";
}

}  // namespace kvorum::check
