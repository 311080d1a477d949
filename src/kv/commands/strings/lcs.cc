// LCS: the longest common subsequence of two strings.
#include <algorithm>

#include "base/ascii.h"
#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/storage/string_value.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kMostCells = std::size_t{1} << 24;  // some 30 ms
constexpr std::int64_t kCellNs = 3;

// A part that both have without a gap.
struct Match {
  std::size_t a, b;  // where it begins
  std::size_t size;
};

// The subsequence, and its parts from the last to the first.
struct Common {
  Bytes text;
  std::vector<Match> matches;
};

Common common(ByteView a, ByteView b) {
  // lengths[i][j]: of the first i bytes of a and the first j of b.
  const auto width = b.size() + 1;
  std::vector<std::uint32_t> lengths;
  const auto cells = (a.size() + 1) * width;
  lengths.reserve(cells);
  while (lengths.size() < cells) {
    const auto more = std::min(cells - lengths.size(), work::kCopyStepBytes);
    work::charge_bytes(more * sizeof(std::uint32_t));
    lengths.resize(lengths.size() + more);
  }
  for (std::size_t i = 1; i <= a.size(); ++i) {
    for (std::size_t j = 1; j <= b.size(); ++j) {
      work::charge(kCellNs);
      const auto at = i * width + j;
      lengths[at] = a[i - 1] == b[j - 1] ? lengths[at - width - 1] + 1
                                         : std::max(lengths[at - width], lengths[at - 1]);
    }
  }
  Common found;
  for (auto i = a.size(), j = b.size(); i > 0 && j > 0;) {
    work::charge(kCellNs);
    const auto at = i * width + j;
    if (a[i - 1] == b[j - 1]) {
      --i;
      --j;
      found.text.push_back(a[i]);
      auto* last = found.matches.empty() ? nullptr : &found.matches.back();
      if (last != nullptr && last->a == i + 1 && last->b == j + 1) {
        *last = {i, j, last->size + 1};
      } else {
        found.matches.push_back({i, j, 1});
      }
    } else if (lengths[at - width] > lengths[at - 1]) {
      --i;
    } else {
      --j;
    }
  }
  std::reverse(found.text.begin(), found.text.end());
  return found;
}

void reply_matches(const Common& found, std::int64_t least, bool with_sizes, ReplyWriter& reply) {
  std::vector<Match> shown;
  std::copy_if(
      found.matches.begin(), found.matches.end(), std::back_inserter(shown),
      [least](const Match& match) { return static_cast<std::int64_t>(match.size) >= least; });
  reply.map(2);
  reply.bulk("matches");
  reply.array(shown.size());
  for (const auto& match : shown) {
    reply.array(with_sizes ? 3 : 2);
    for (const auto begin : {match.a, match.b}) {
      reply.array(2);
      reply.integer(static_cast<std::int64_t>(begin));
      reply.integer(static_cast<std::int64_t>(begin + match.size - 1));
    }
    if (with_sizes) {
      reply.integer(static_cast<std::int64_t>(match.size));
    }
  }
  reply.bulk("len");
  reply.integer(static_cast<std::int64_t>(found.text.size()));
}

}  // namespace

namespace calls {

void lcs(const CallStep& step) {
  const auto* first = step.table.find(step.arg(0));
  const auto* second = step.table.find(step.arg(1));
  if (!is_string(first) || !is_string(second)) {
    return refuse(step, "The specified keys must contain string values");
  }
  bool counts = false, matches = false, with_sizes = false;
  std::int64_t least = 0;
  for (std::size_t i = 2; i < step.count(); ++i) {
    const auto word = upper(step.arg(i));
    counts = counts || word == "LEN";
    matches = matches || word == "IDX";
    with_sizes = with_sizes || word == "WITHMATCHLEN";
    if (word == "MINMATCHLEN" && i + 1 < step.count()) {
      const auto size = integer(step, ++i);
      if (!size) {
        return;
      }
      least = *size;
    } else if (word != "LEN" && word != "IDX" && word != "WITHMATCHLEN") {
      return refuse(step, ErrorCode::kSyntax);
    }
  }
  if (counts && matches) {
    return refuse(step, "If you want both the length and indexes, please just use IDX.");
  }
  StringValue first_value(step.table, first);
  StringValue second_value(step.table, second);
  const auto cells = (first_value.size() + 1) * (second_value.size() + 1);
  if (cells > kMostCells) {
    return refuse(step, "the strings are too long to be compared");
  }
  const auto shorter = std::min(first_value.size(), second_value.size());
  if (!reserve_memory(step.table, {.working = cells * sizeof(std::uint32_t),
                                   .output = shorter * (matches ? kWorkElementBytes : 1)})) {
    return;
  }
  const auto found = common(first_value.read(), second_value.read());
  if (matches) {
    reply_matches(found, least, with_sizes, step.reply);
  } else if (counts) {
    step.reply.integer(static_cast<std::int64_t>(found.text.size()));
  } else {
    step.reply.bulk(found.text);
  }
}

}  // namespace calls
}  // namespace kvorum::kv
