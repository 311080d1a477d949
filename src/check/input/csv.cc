// CSV with two rows an operation: session,client,get|put,key,ms,req|resp,value. Without the first
// column it is what the visualizer of those logs writes, with a header. A header may name the
// columns in any order. Spreadsheets may have put semicolons or tabs between the cells.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/percent.h"
#include "check/input/parts.h"
#include "model/history_csv.h"

namespace kvorum::check {
namespace {

constexpr std::int64_t kNsPerMs = 1'000'000;

enum Cell : std::uint8_t {
  kSessionCell,
  kClientCell,
  kOpCell,
  kKeyCell,
  kMsCell,
  kActionCell,
  kValueCell,
  kExpectCell,  // of a cas
  kCells,
};
using Cells = std::vector<std::string>;
constexpr std::size_t kMaxRowCells = 16'384;  // as in spreadsheets
constexpr std::size_t kNoColumn = 0xffffffff;

struct Columns {
  std::array<std::size_t, kCells> at{};  // where each cell is in a row
  std::size_t width = 0;                 // behind that a row has nothing
};

struct Row {
  std::uint32_t line = 0;
  Cells cells;
  bool has_value = false;     // the cell is not empty, or is written as ""
  bool padded_data = false;   // there are spaces around a key or value
  bool padded_other = false;  // ... around another cell
};

// A row as it is written in the file.
struct TypedRow {
  Cells cells;
  std::vector<std::size_t> quoted;  // indices of cells
  std::vector<std::size_t> padded;  // of unquoted cells with spaces around them
};

// Takes a row off `rest`: cells as RFC 4180 has them, so one in quotation marks may hold line ends.
// Spaces around a cell are dropped, unless `keep_spaces`.
Result<TypedRow> take_row(std::string_view& rest, char separator, bool keep_spaces = false) {
  const std::array<char, 2> ends = {separator, '\n'};
  TypedRow row;
  for (bool more = true; more;) {
    const auto index = row.cells.size();
    if (index == kMaxRowCells) {
      return fail(ErrorCode::kSyntax, "the row has more than {} cells", kMaxRowCells);
    }
    auto& cell = row.cells.emplace_back();
    if (const auto first = rest.find_first_not_of(' ');
        first != std::string_view::npos && rest[first] == '"') {
      rest.remove_prefix(first);
      row.quoted.push_back(index);
    }
    const bool quoted = rest.starts_with('"');
    for (bool first = true; rest.starts_with('"'); first = false) {  // two of them stand for one
      const auto end = rest.find('"', 1);
      if (end == std::string_view::npos) {
        return fail(ErrorCode::kSyntax, "a quotation mark is missing");
      }
      cell += first ? "" : "\"";
      cell += rest.substr(1, end - 1);
      rest.remove_prefix(end + 1);
    }
    const auto end = std::min(rest.find_first_of({ends.data(), ends.size()}), rest.size());
    more = end < rest.size() && rest[end] == separator;
    auto left = rest.substr(0, end);
    left.remove_suffix(!more && left.ends_with('\r') ? 1 : 0);
    if (!quoted && trim(left) != left) {
      row.padded.push_back(index);
    }
    cell += keep_spaces && !quoted ? left : trim(left);
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  return row;
}

bool is_action(std::string_view cell) {
  cell = trim(cell);
  return same_word(cell, "req") || same_word(cell, "resp");
}

// Of a header that names all but the session, the value and what a cas expected.
std::optional<Columns> read_header(const Cells& header) {
  constexpr std::array<std::pair<std::string_view, Cell>, 16> kNames = {{
      {"session", kSessionCell},
      {"client", kClientCell},
      {"process", kClientCell},
      {"op", kOpCell},
      {"operation", kOpCell},
      {"request", kOpCell},
      {"key", kKeyCell},
      {"ms", kMsCell},
      {"time", kMsCell},
      {"timestamp", kMsCell},
      {"kind", kActionCell},
      {"action", kActionCell},
      {"req|resp", kActionCell},
      {"req/resp", kActionCell},
      {"value", kValueCell},
      {"expect", kExpectCell},
  }};
  Columns columns;
  columns.at.fill(kNoColumn);
  columns.width = header.size();
  for (std::size_t i = header.size(); i > 0; --i) {
    const auto name = lower(trim(header[i - 1]));
    for (const auto& [known, cell] : kNames) {
      columns.at[cell] = name == known ? i - 1 : columns.at[cell];
    }
  }
  const bool whole = std::all_of(columns.at.begin() + kClientCell, columns.at.begin() + kValueCell,
                                 [](std::size_t column) { return column != kNoColumn; });
  return whole ? std::optional(columns) : std::nullopt;
}

// Without a header: all of them, or all but the session. Only a cas has the last one.
std::optional<Columns> usual_columns(const Cells& cells) {
  for (const std::size_t session : {0, 1}) {
    const auto action = kActionCell - session;
    if (cells.size() > action && is_action(cells[action])) {
      Columns columns;
      for (std::size_t cell = 0; cell < kCells; ++cell) {
        columns.at[cell] = cell < session ? kNoColumn : cell - session;
      }
      const bool cas = same_word(trim(cells[columns.at[kOpCell]]), "cas");
      columns.width = columns.at[cas ? kExpectCell : kValueCell] + 1;
      return columns;
    }
  }
  return std::nullopt;
}

// In the order of Cell. Empty: that is no such row.
std::optional<Cells> ordered(const Cells& cells, const Columns& columns) {
  Cells out(kCells);
  for (std::size_t cell = 0; cell < kCells; ++cell) {
    if (columns.at[cell] < cells.size()) {
      out[cell] = cells[columns.at[cell]];
    }
  }
  for (const auto cell : {kSessionCell, kClientCell, kMsCell}) {
    out[cell] = std::string(trim(out[cell]));
  }
  for (const auto cell : {kOpCell, kActionCell}) {
    out[cell] = lower(trim(out[cell]));
  }
  bool more = false;
  for (auto i = columns.width; i < cells.size(); ++i) {
    more = more || !cells[i].empty();
  }
  return is_action(out[kActionCell]) && !more ? std::optional(std::move(out)) : std::nullopt;
}

// What makes a row or a header of the first line, or a row of the one behind it. Some tell
// spreadsheets in a line of its own.
char separator_of(std::string_view& text) {
  if (text.starts_with("sep=") && text.size() > 4) {
    const char separator = text[4];
    text.remove_prefix(std::min(text.find('\n'), text.size()));
    return separator;
  }
  for (const char separator : {',', ';', '\t'}) {
    auto rest = text;
    for (int i = 0; i < 2; ++i) {
      if (const auto row = take_row(rest, separator);
          row && (usual_columns(row->cells) || read_header(row->cells))) {
        return separator;
      }
    }
  }
  return ',';
}

// Milliseconds, possibly with a fraction, in ns.
std::optional<std::int64_t> parse_ms(std::string_view text) {
  const auto dot = text.find('.');
  const auto whole = parse_number<std::int64_t>(text.substr(0, dot));
  if (!whole || *whole < 0 || *whole > kMaxTime / kNsPerMs - 1) {
    return std::nullopt;
  }
  std::int64_t ns = *whole * kNsPerMs;
  if (dot != std::string_view::npos) {
    const auto digits = text.substr(dot + 1);
    std::int64_t unit = kNsPerMs;
    for (const char c : digits) {
      if (c < '0' || c > '9') {
        return std::nullopt;
      }
      unit /= 10;
      ns += (c - '0') * unit;
    }
  }
  return ns;
}

// Whether a spreadsheet that separates thousands with points may have written the number.
bool fits_point_grouping(std::string_view number) {
  constexpr std::size_t kGroup = 3;
  const auto point = number.find('.');
  return point == std::string_view::npos
             ? number.size() <= kGroup
             : point <= kGroup && number.size() - point - 1 == kGroup && !number.starts_with('0');
}

class CsvReader {
 public:
  CsvReader(const Source& source, const std::string& prefix, History& history)
      : source_(source), prefix_(prefix), history_(history) {}

  Result<void> run() {
    if (auto split_up =
            read_rows(false).and_then([this] { return settle_spaces(); }).and_then([this] {
              return check_values();
            });
        !split_up) {
      return split_up;
    }
    if (const auto doubt = ambiguous_time(); !doubt.empty()) {
      history_.warnings.push_back(fmt::format("{}: {}", source_.name, doubt));
    }
    bool one_session = true;
    for (const auto& row : rows_) {
      one_session = one_session && row.cells[kSessionCell] == rows_.front().cells[kSessionCell];
    }
    own_ = is_own();
    const auto first = static_cast<std::ptrdiff_t>(history_.operations.size());
    for (const auto& row : rows_) {
      const auto& client = row.cells[kClientCell];
      const auto name = one_session ? client : row.cells[kSessionCell] + '/' + client;
      if (auto read = row.cells[kActionCell] == "req" ? request(row, name) : response(row, name);
          !read) {
        return read;
      }
    }
    if (!own_) {
      join_empty(first);
    }
    return {};
  }

 private:
  // Whether log_field() may have written all of it, as `kvorum run` does: then each key and value
  // is known to the byte, and an empty cell is no value.
  bool is_own() const {
    return std::all_of(rows_.begin(), rows_.end(), [](const Row& row) {
      const auto& value = row.cells[kValueCell];
      const auto& expect = row.cells[kExpectCell];
      const bool writes = row.cells[kOpCell] == "put" || row.cells[kOpCell] == "append";
      return read_log_field(row.cells[kKeyCell]) && (expect.empty() || read_log_field(expect)) &&
             (value.empty() ? !writes : read_log_field(value).has_value());
    });
  }

  Text text_of(const std::string& cell) {
    return history_.texts.add(own_ && !cell.empty() ? *read_log_field(cell) : cell);
  }

  // Where an empty cell is no value.
  Text value_of(const std::string& cell) { return cell.empty() ? kAbsent : text_of(cell); }

  // If only keys and values have spaces around them, the spaces may be data. That is likely where
  // values are appended to each other.
  Result<void> settle_spaces() {
    const auto padded = std::ranges::find_if(rows_, &Row::padded_data);
    if (padded == rows_.end() || std::ranges::any_of(rows_, &Row::padded_other)) {
      return {};
    }
    const bool keep =
        std::ranges::any_of(rows_, [](const Row& row) { return row.cells[kOpCell] == "append"; });
    history_.warnings.push_back(
        fmt::format("{}:{}: spaces around keys and values are {}", source_.name, padded->line,
                    keep ? "taken as part of them" : "ignored; use quotation marks to keep them"));
    return keep ? read_rows(true) : Result<void>();
  }

  // Spreadsheets that do not separate cells with commas often write 1020 as 1.020. Empty if no time
  // looks like that, or if another one shows that the point is a decimal point.
  std::string ambiguous_time() const {
    const auto time = [](const Row& row) -> const std::string& { return row.cells[kMsCell]; };
    const auto first =
        std::ranges::find_if(rows_, [](const auto& ms) { return ms.contains('.'); }, time);
    if (separator_ == ',' || first == rows_.end() ||
        !std::ranges::all_of(rows_, fits_point_grouping, time)) {
      return {};
    }
    return fmt::format(
        "the time '{}' on line {} is ambiguous, and is read with a decimal point; if the point "
        "separates thousands, save the file without it",
        time(*first), first->line);
  }

  // Without values, every history would look valid.
  Result<void> check_values() {
    const auto is_write = [](const Row& row) {
      return row.cells[kActionCell] == "req" &&
             (row.cells[kOpCell] == "put" || row.cells[kOpCell] == "append");
    };
    const auto first = std::ranges::find_if(rows_, is_write);
    if (first != rows_.end() && std::ranges::none_of(rows_, [&](const Row& row) {
          return is_write(row) && row.has_value;
        })) {
      return source_.error(first->line,
                           "the value column is empty in every put and append; write \"\" for the "
                           "empty string");
    }
    if (!rows_.empty() && std::ranges::none_of(rows_, &Row::has_value)) {
      history_.warnings.push_back(fmt::format(
          "{}: the value column is empty, so every get counts as absent", source_.name));
    }
    return {};
  }

  void add_row(std::uint32_t line, Cells cells, const TypedRow& typed, const Columns& columns) {
    auto& row = rows_.emplace_back(Row{line, std::move(cells)});
    row.has_value = !row.cells[kValueCell].empty() ||
                    std::ranges::count(typed.quoted, columns.at[kValueCell]) > 0;
    for (const auto index : typed.padded) {
      const bool data = index == columns.at[kKeyCell] || index == columns.at[kValueCell] ||
                        index == columns.at[kExpectCell];
      (data ? row.padded_data : row.padded_other) = true;
    }
  }

  Result<void> read_rows(bool keep_spaces) {
    rows_.clear();
    auto rest = source_.text;
    std::uint32_t number = 1;
    for (auto ahead = rest; !ahead.empty() && trim(take_line(ahead)).empty(); ++number) {
      rest = ahead;
    }
    separator_ = separator_of(rest);
    bool begun = false;
    bool any_value = false;
    std::optional<Columns> header;  // as the first line names them
    while (!rest.empty()) {
      const auto line = number;
      const auto* const begin = rest.data();
      const auto typed = take_row(rest, separator_, keep_spaces);
      if (!typed) {
        return source_.error(line, "{}", typed.error().detail);
      }
      const auto* cells = &typed->cells;
      number += static_cast<std::uint32_t>(std::count(begin, rest.data(), '\n'));
      if (std::all_of(cells->begin(), cells->end(),
                      [](auto& cell) { return trim(cell).empty(); })) {
        continue;
      }
      const auto columns = header ? header : usual_columns(*cells);
      const bool first = !std::exchange(begun, true);
      if (rows_.empty() && !columns) {  // a header may follow a title
        header = read_header(*cells);
        if (header || (first && cells->size() > kMsCell && !parse_ms((*cells)[kMsCell]))) {
          continue;
        }
      }
      auto row = columns ? ordered(*cells, *columns) : std::nullopt;
      if (!row) {
        return source_.error(line, "expected session,client,op,key,ms,req|resp,value");
      }
      any_value = any_value || cells->size() > columns->at[kValueCell];
      add_row(line, std::move(*row), *typed, *columns);
    }
    if (!rows_.empty() && !any_value) {
      return source_.error(rows_.front().line, "no row has a value: its column is missing");
    }
    return {};
  }

  Result<void> request(const Row& row, const std::string& client) {
    if (row.cells[kOpCell] == kUnrecordedWrite) {
      return source_.error(row.line,
                           "the log lacks the effect of {}, so reads cannot be checked against it",
                           row.cells[kKeyCell]);
    }
    const auto op = parse_history_op(row.cells[kOpCell]);
    if (!op || is_queue_op(*op)) {
      return source_.error(row.line, "unknown operation '{}'", row.cells[kOpCell]);
    }
    const auto start = parse_ms(row.cells[kMsCell]);
    if (!start) {
      return bad_time(row);
    }
    Operation operation;
    operation.op = *op;
    operation.line = row.line;
    operation.ended = Ended::kUnknown;
    operation.client = history_.client(prefix_ + client);
    operation.key = text_of(row.cells[kKeyCell]);
    const auto& value = row.cells[kValueCell];
    if (*op == HistoryOp::kPut || *op == HistoryOp::kAppend) {
      operation.value = text_of(value);
    } else if (*op == HistoryOp::kCas) {
      operation.value = value_of(value);
      operation.expect = value_of(row.cells[kExpectCell]);
    } else if (*op == HistoryOp::kIncr) {
      const auto by = parse_number<std::int64_t>(value);
      if (!by) {
        return source_.error(row.line, "an incr needs a whole number, not '{}'", value);
      }
      operation.by = *by;
    }
    operation.start_ns = *start;
    operation.end_ns = kNever;
    open_[operation.client].push_back(history_.operations.size());
    history_.operations.push_back(operation);
    return {};
  }

  // Answers the client's oldest open request for the same.
  Result<void> response(const Row& row, const std::string& client) {
    auto& open = open_[history_.client(prefix_ + client)];
    const auto key = text_of(row.cells[kKeyCell]);
    const auto value = value_of(row.cells[kValueCell]);
    for (std::size_t i = 0; i < open.size(); ++i) {
      auto& operation = history_.operations[open[i]];
      if (to_string(operation.op) != row.cells[kOpCell] || operation.key != key ||
          (operation.is_write() && operation.op != HistoryOp::kIncr &&
           !trim(row.cells[kValueCell]).empty() && operation.value != value)) {
        continue;
      }
      const auto end = parse_ms(row.cells[kMsCell]);
      if (!end) {
        return bad_time(row);
      }
      if (*end < operation.start_ns) {
        const auto doubt = ambiguous_time();
        return source_.error(row.line, "it ends at {} ms, before its start on line {}{}{}",
                             row.cells[kMsCell], operation.line, doubt.empty() ? "" : ": ", doubt);
      }
      const bool failed = operation.op == HistoryOp::kCas && row.cells[kValueCell].empty() &&
                          row.cells[kExpectCell].empty();
      operation.ended = failed ? Ended::kFailed : Ended::kOk;
      operation.end_ns = *end;
      if (!operation.is_write() || operation.op == HistoryOp::kIncr) {
        operation.value = value;
      }
      open.erase(open.begin() + static_cast<std::ptrdiff_t>(i));
      return {};
    }
    return source_.error(row.line, "a response without a request: client {} has no open {} of {}{}",
                         shown(client), shown(row.cells[kOpCell]), shown(history_.texts[key]),
                         value == kAbsent || row.cells[kOpCell] == "get"
                             ? ""
                             : " with the value " + shown(history_.texts[value]));
  }

  // An empty cell that was read may have been the empty text or no value at all. So the two are one
  // value here: to put the empty text deletes, and to append it does nothing.
  void join_empty(std::ptrdiff_t first) {
    auto& all = history_.operations;
    const auto is_empty = [this](const Operation& operation) {
      return operation.value != kAbsent && history_.texts[operation.value].empty();
    };
    all.erase(std::remove_if(all.begin() + first, all.end(),
                             [&](const Operation& operation) {
                               return operation.op == HistoryOp::kAppend && is_empty(operation);
                             }),
              all.end());
    for (auto i = all.begin() + first; i != all.end(); ++i) {
      if (i->op == HistoryOp::kPut && is_empty(*i)) {
        i->op = HistoryOp::kDelete;
        i->value = kAbsent;
      }
    }
  }

  std::unexpected<Error> bad_time(const Row& row) const {
    return source_.error(row.line, "the time must be a number of milliseconds, not '{}'",
                         row.cells[kMsCell]);
  }

  const Source& source_;
  const std::string& prefix_;
  History& history_;
  std::vector<Row> rows_;
  char separator_ = ',';
  bool own_ = false;
  std::map<std::uint32_t, std::vector<std::size_t>> open_;
};

}  // namespace

Result<void> read_csv(const Source& source, const std::string& prefix, History& history) {
  return CsvReader(source, prefix, history).run();
}

}  // namespace kvorum::check
