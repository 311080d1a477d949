// What each command does to a table. Semantics and error texts are those of Redis 7.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/keys/key_range.h"
#include "base/time.h"
#include "kv/base/number.h"
#include "kv/commands/lookups.h"
#include "kv/commands/row_read.h"
#include "kv/commands/scripts.h"
#include "kv/storage/table.h"
#include "kv/types/descriptor.h"
#include "model/command.h"
#include "model/reply.h"

namespace kvorum::kv {

// The cost of a simple command, for work::charge().
inline constexpr std::int64_t kCommandNs = 500;

// Whether this program has the opcode.
bool is_known(Op op);

// Has the arguments that the command needs, none too long to be stored. The front door has checked
// that; this keeps the machine safe from bytes that came another way.
bool well_formed(const Command& command);

// Whether the command looks at, or keeps, the values that its rows have before it, so that none of
// them may be cold: those of all arguments for kMGet, of the first one for others. kDump needs
// those of dumped_rows().
bool needs_values(const Command& command);

// Bytes of the values that its reply would tell of now, or that it goes through.
enum class Reach : std::uint8_t { kAnswer, kWork };
std::size_t value_bytes(const Command& command, const Table& table, Reach reach = Reach::kAnswer);
// The same of a large collection and a call.
std::size_t reached_bytes(const Command& command, const Large& large, Reach reach);
// Like Reach::kAnswer, but it also looks up ranges of scores and stream IDs. The result depends on
// where chunks begin, so it differs between replicas.
std::size_t replied_bytes(const Command& command, ByteView key, const Large& large);
// Whether it is an XINFO or XPENDING about so few groups, consumers and pending entries that it is
// short, and that its reply has at most kMaxShortGroupReplyBytes.
bool is_short_group_read(const Command& command, const Table& table);
inline constexpr std::size_t kMaxShortGroupReplyBytes = std::size_t{256} << 10;
// Whether a call with kKnownReplySize would now take so little time and memory that it needs no
// fiber. False for all other commands.
bool is_short_read(const Command& command, const Table& table);

// One write at its place in the log.
struct WriteStep {
  Table& table;
  std::size_t max_value_bytes;
  WallMs now;  // log time
  Version version;
  ReplyWriter& reply;
  const KeyRef& first;  // of the first argument, where there is one
  Scripts& scripts;
};

// Ops below 64 that concern rows: not kFlush and those of clients. Must be well formed.
void write(const Command& command, const WriteStep& step);

struct ReadStep {
  const Table& table;
  WallMs now;  // at or after log time
  ReplyWriter& reply;
  Scripts& scripts;
  bool is_logged = false;  // every replica runs it, and must get the same reply
};

// Ops from 64 on. Must be well formed. Tells of the row that kGet found.
RowRead read(const Command& command, const ReadStep& step);
// count_lookups() and read(), for a read that is neither logged nor a part of another command.
RowRead read_and_count(const Command& command, const ReadStep& step, Lookups* lookups);
// The reply of GET for this row, which may be null.
RowRead reply_get(const Row* row, const ReadStep& step);

// How the command's reply prints scores.
ScoreFormatter score_format(const Command& command);
// The value, whatever its type: a bulk, a map or an array.
void reply_whole(const Table& table, const Row& row, ReplyWriter& reply,
                 ScoreFormatter format = format_shortest);
// The error that a command on texts gets for a value of another type.
bool is_string(const Row* row);
// Op::kCall and Op::kAsk (call.h).
void call(const Command& command, const WriteStep& step);
void ask(const Command& command, const ReadStep& step);

// Whether it holds commands that may stand in a transaction, and as many as it says.
bool may_transact(const Command& transaction);
bool conditions_hold(const Command& transaction, const Table& table);
void read_transaction(const Command& transaction, const ReadStep& step);
// Frees deleted collections before a write of a transaction or script. Background freeing waits for
// the end of those, so one that stores and deletes in a loop would pile up memory without a limit.
void free_deleted(Table& table);

void load_script(ByteView text, const WriteStep& step);
void load_library(const Command& command, const WriteStep& step);
void drop_libraries(const Command& command, const WriteStep& step);
void list_libraries(const Command& command, const ReadStep& step);

// Adds the cold rows whose values the command needs. `all`: of every key that it has.
void add_missing(const Command& command, const Table& table, bool all, std::vector<ColdRow>& out);
// Adds the cold rows that the command needs or may change, so that it can be undone.
void add_replaced(const Command& command, const Table& table, std::vector<ColdRow>& missing);

// While it lives, what is run finds out which values it lacks.
class Trial {
 public:
  Trial(Table& table, Scripts& scripts, std::vector<ColdRow>& missing)
      : table_(table), scripts_(scripts) {
    scripts_.missing = &missing;
    table_.try_out(&missing);
  }
  ~Trial() {
    scripts_.missing = nullptr;
    table_.try_out(nullptr);
  }
  Trial(const Trial&) = delete;
  Trial& operator=(const Trial&) = delete;

 private:
  Table& table_;
  Scripts& scripts_;
};

// KEYS and SCAN of a script: all keys at once, in their own order, which is the same everywhere.
void read_sorted_keys(const Command& command, const ReadStep& step);

// The reads that walk many rows (scan.cc).
void read_key_count(const Command& command, const ReadStep& step);
void read_keys(const Command& command, const ReadStep& step);
void read_scan(const Command& command, const ReadStep& step);
// KV.RANGE. Its reply depends only on the live keys, whether or not they are indexed.
void read_range(const Command& command, const ReadStep& step);
// The same page, if it takes no pass over the table.
std::optional<KeyPage> indexed_page(const Table& table, const KeyRange& range, std::size_t count);
// A SCAN that looks at COUNT keys, even beyond kScanRows.
void read_full_page(const Command& command, const ReadStep& step);
void read_dump(const Command& command, const ReadStep& step);
// Those that it would tell of now.
std::vector<const Row*> dumped_rows(const Command& command, const Table& table);

}  // namespace kvorum::kv
