// BITOP. It combines its sources page by page, and skips the pages that sparse ones do not store.
#include <algorithm>
#include <array>
#include <cstring>
#include <functional>
#include <queue>
#include <utility>
#include <vector>

#include "base/ascii.h"
#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/legacy/rules.h"
#include "kv/storage/string_value.h"

namespace kvorum::kv {
namespace {

enum class BitOperator : std::uint8_t { kAnd, kOr, kXor, kNot, kDiff, kDiff1, kAndOr, kOne };
constexpr std::array<ByteView, 8> kBitOperatorNames = {"AND",  "OR",    "XOR",   "NOT",
                                                       "DIFF", "DIFF1", "ANDOR", "ONE"};

// These compare the first source with the union of the others.
bool singles_out_first(BitOperator op) {
  return op == BitOperator::kDiff || op == BitOperator::kDiff1 || op == BitOperator::kAndOr;
}

// Returns nothing after it has sent an error.
std::optional<BitOperator> read_bit_operator(const CallStep& step) {
  const auto word = upper(step.arg(0));
  const auto found = std::find(kBitOperatorNames.begin(), kBitOperatorNames.end(), word);
  const auto op = static_cast<BitOperator>(found - kBitOperatorNames.begin());
  if (found == kBitOperatorNames.end() ||
      (op > BitOperator::kNot && legacy::lacks_bitop_set_operators(step.command))) {
    refuse(step, ErrorCode::kSyntax);
  } else if (op == BitOperator::kNot && step.count() != 3) {
    refuse(step, "BITOP NOT must be called with a single source key.");
  } else if (singles_out_first(op) && step.count() < 4) {
    refuse(step, fmt::format("BITOP {} must be called with at least two source keys.", word));
  } else {
    return op;
  }
  return std::nullopt;
}

template <class Operator>
void fold_bytes(Bytes& target, ByteView bytes, Operator apply) {
  work::charge_bytes(bytes.size());
  using Block = char __attribute__((vector_size(16)));
  auto* const out = target.data();
  std::size_t at = 0;
  for (; at + sizeof(Block) <= bytes.size(); at += sizeof(Block)) {
    Block own;
    Block other;
    std::memcpy(&own, out + at, sizeof own);
    std::memcpy(&other, bytes.data() + at, sizeof other);
    own = apply(own, other);
    std::memcpy(out + at, &own, sizeof own);
  }
  for (; at < bytes.size(); ++at) {
    out[at] = static_cast<char>(apply(out[at], bytes[at]));
  }
}

// One page of the result. Sources that are not added, and the ends of short ones, count as zeros.
class CombinedPage {
 public:
  CombinedPage(BitOperator op, std::size_t size, std::size_t sources)
      : op_(op), result_(size, op == BitOperator::kAnd ? '\xff' : '\0'), missing_(sources) {
    if (op > BitOperator::kNot) {
      other_.resize(size);
    }
  }

  void add(ByteView bytes, bool is_first) {
    --missing_;
    if (op_ == BitOperator::kAnd) {
      fold_bytes(result_, bytes, std::bit_and<>());
      std::fill_n(result_.data() + bytes.size(), result_.size() - bytes.size(), '\0');
    } else if (op_ == BitOperator::kXor) {
      fold_bytes(result_, bytes, std::bit_xor<>());
    } else if (op_ == BitOperator::kOne) {
      Bytes repeated(bytes);
      fold_bytes(repeated, ByteView(result_).substr(0, bytes.size()), std::bit_and<>());
      fold_bytes(other_, repeated, std::bit_or<>());
      fold_bytes(result_, bytes, std::bit_or<>());
    } else {
      fold_bytes(is_first && singles_out_first(op_) ? other_ : result_, bytes, std::bit_or<>());
    }
  }

  ByteView finish() {
    if (op_ == BitOperator::kAnd && missing_ > 0) {
      result_.assign(result_.size(), '\0');
    } else if (op_ == BitOperator::kNot || op_ == BitOperator::kDiff) {
      invert(result_);
    } else if (op_ == BitOperator::kDiff1 || op_ == BitOperator::kOne) {
      invert(other_);
    }
    fold_bytes(result_, other_, std::bit_and<>());
    return result_;
  }

 private:
  static void invert(Bytes& bytes) {
    fold_bytes(bytes, bytes, [](auto own, auto) { return ~own; });
  }

  BitOperator op_;
  Bytes result_;
  // For ONE, the bits that several sources have. Otherwise the first source, or empty.
  Bytes other_;
  std::size_t missing_;
};

// Calls write(offset, page) in ascending order. It may leave out pages of zeros only if a source
// is sparse.
template <class Write>
void combine_pages(BitOperator op, std::vector<StringValue>& sources, std::size_t size,
                   std::size_t page_bytes, const Write& write) {
  using Cursor = std::pair<std::size_t, std::size_t>;  // the next offset to read, and its source
  std::priority_queue<Cursor, std::vector<Cursor>, std::greater<>> cursors;
  const auto advance = [&](std::size_t source, std::size_t offset) {
    work::charge(work::kLookupNs);
    if (const auto next = sources[source].next_stored(offset)) {
      cursors.emplace(*next, source);
    }
  };
  for (std::size_t i = 0; i < sources.size(); ++i) {
    advance(i, 0);
  }
  for (std::size_t offset = 0; offset < size; offset += page_bytes) {
    if (op != BitOperator::kNot) {
      if (cursors.empty()) {
        return;
      }
      offset = cursors.top().first;
    }
    const Span range{offset, std::min(offset + page_bytes, size)};
    CombinedPage page(op, range.size(), sources.size());
    while (!cursors.empty() && cursors.top().first == offset) {
      const auto source = cursors.top().second;
      cursors.pop();
      page.add(sources[source].read(range), source == 0);
      advance(source, offset + page_bytes);
    }
    write(offset, page.finish());
  }
}

}  // namespace

void calls::bitop(const CallStep& step) {
  const auto op = read_bit_operator(step);
  if (!op) {
    return;
  }
  std::vector<StringValue> sources;
  std::size_t size = 0;
  bool is_sparse = false;
  for (std::size_t i = 2; i < step.count(); ++i) {
    const auto* const row = step.table.find(step.arg(i));
    if (!is_string(row)) {
      return refuse(step, ErrorCode::kWrongType);
    }
    const auto& source = sources.emplace_back(step.table, row);
    size = std::max(size, source.size());
    is_sparse = is_sparse || source.sparse().has_value();
  }
  auto& table = *step.target;
  const auto page_bytes = table.page_bytes();
  if (is_sparse) {
    auto result = SparseString::make(table);
    const auto write = [&](std::size_t offset, ByteView page) {
      SparseString::write(result, page_bytes, offset, page);
    };
    combine_pages(*op, sources, size, page_bytes, write);
    write(size, {});
    table.put(table.look(step.arg(1)), std::move(result), step.version, std::nullopt);
  } else if (size > 0) {
    Bytes result;
    result.reserve(size);
    combine_pages(*op, sources, size, page_bytes,
                  [&result](std::size_t, ByteView page) { result += page; });
    table.put(table.look(step.arg(1)), result, step.version, std::nullopt);
  } else {
    erase(step, step.arg(1));
  }
  step.reply.integer(static_cast<std::int64_t>(size));
}

}  // namespace kvorum::kv
