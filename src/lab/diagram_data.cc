#include "lab/diagram_data.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <vector>

#include "base/shown_text.h"
#include "check/report/page.h"

namespace kvorum::lab {
namespace {

// One of the two pointers is set.
struct DiagramRow {
  std::int64_t at_ns = 0;
  const TraceEntry* traced = nullptr;
  const Event* recorded = nullptr;
};

std::vector<DiagramRow> rows_in_order(const RunRecord& record) {
  std::vector<DiagramRow> rows;
  for (const auto& entry : record.trace->entries) {
    rows.push_back({entry.is_initial ? -1 : entry.event.at_ns, &entry, nullptr});
  }
  for (const auto& event : record.events) {
    if (event.kind == EventKind::kRequest || event.kind == EventKind::kReply ||
        event.kind == EventKind::kFault) {
      rows.push_back({event.at_ns, nullptr, &event});
    }
  }
  std::ranges::stable_sort(rows, {}, &DiagramRow::at_ns);
  return rows;
}

bool is_background(const RunTrace& trace, const TraceEntry& entry) {
  const auto& event =
      entry.event.kind == trace::Kind::kReceive ? trace.entries[entry.send].event : entry.event;
  return event.kind == trace::Kind::kSend && event.topic == trace::Topic::kBackground;
}

// Whether a node has reported the outcome. A node's error begins with its code in capitals, unlike
// the errors that the client finds itself, such as a timeout.
bool has_reply(const HistoryRecord& operation) {
  const auto& error = operation.err;
  return operation.ended == Ended::kOk ||
         (operation.ended == Ended::kFailed &&
          (error.empty() || (error.front() >= 'A' && error.front() <= 'Z')));
}

// Keeps `count` rows around the last operation of the contradiction.
void keep_window(const RunRecord& record, std::size_t count, std::vector<DiagramRow>& rows) {
  std::int64_t focus_ns = 0;
  for (const auto operation : record.verdict.core) {
    focus_ns = std::max(focus_ns, record.history.at(operation).start_ns);
  }
  const auto focus = static_cast<std::size_t>(
      std::ranges::lower_bound(rows, focus_ns, {}, &DiagramRow::at_ns) - rows.begin());
  const auto first = std::min(focus - std::min(focus, count / 2), rows.size() - count);
  rows.erase(rows.begin(), rows.begin() + static_cast<std::ptrdiff_t>(first));
  rows.resize(count);
}

class RowWriter {
 public:
  RowWriter(const RunRecord& record, std::string& out) : record_(record), out_(out) {}

  void write(const TraceEntry& entry);
  void write(const Event& event);

 private:
  void write_send(const TraceEntry& entry);
  void write_states(const trace::Event& event);
  void text(const char* name, std::string_view value) { check::append_member(name, value, out_); }
  template <class Number>
  void number(const char* name, Number value) {
    fmt::format_to(std::back_inserter(out_), "\"{}\":{},", name, value);
  }
  // Replaces the comma after the last member or element.
  void close(char bracket);
  std::string name_of(const Dot& dot);

  const RunRecord& record_;
  std::string& out_;
  std::map<NodeId, std::vector<Incarnation>> incarnations_;
};

void RowWriter::close(char bracket) {
  if (out_.back() == ',') {
    out_.pop_back();
  }
  out_ += bracket;
  out_ += ',';
}

// "n2:7". A node that has crashed writes as a new replica, "n2':1".
std::string RowWriter::name_of(const Dot& dot) {
  auto& known = incarnations_[dot.replica.node];
  const auto primes =
      static_cast<std::size_t>(std::ranges::find(known, dot.replica.incarnation) - known.begin());
  if (primes == known.size()) {
    known.push_back(dot.replica.incarnation);
  }
  return fmt::format("n{}{}:{}", dot.replica.node.value(), std::string(primes, '\''), dot.counter);
}

void RowWriter::write_states(const trace::Event& event) {
  out_ += "\"states\":[";
  for (const auto& state : event.states) {
    out_ += '{';
    text("key", kvorum::shown(state.key));
    out_ += "\"siblings\":[";
    for (const auto& sibling : state.siblings) {
      out_ += '{';
      if (sibling.value) {
        text("value", kvorum::shown(*sibling.value));
      }
      if (sibling.dot.counter != 0) {
        text("dot", name_of(sibling.dot));
      }
      close('}');
    }
    close(']');
    std::vector<std::string> clock;
    std::ranges::transform(state.clock, std::back_inserter(clock),
                           [this](const Dot& dot) { return name_of(dot); });
    if (!clock.empty()) {
      text("clock", fmt::format("[{}]", fmt::join(clock, ", ")));
    } else if (state.index != 0) {
      number("index", state.index);
    }
    close('}');
  }
  close(']');
}

void RowWriter::write_send(const TraceEntry& entry) {
  constexpr const char* kTopics[] = {"election", "replication", "ack",
                                     "read",     "repair",      "background"};
  constexpr const char* kDeliveries[] = {"delivered", "dropped", "link down", "pending"};
  const auto& event = entry.event;
  number("id", &entry - record_.trace->entries.data());
  number("to", event.peer.value());
  text("topic", kTopics[static_cast<std::size_t>(event.topic)]);
  text("name", event.name);
  text("detail", event.detail);
  text("delivery", kDeliveries[static_cast<std::size_t>(entry.delivery)]);
  out_ += "\"keys\":[";
  for (const auto& key : event.keys) {
    append_json_string(kvorum::shown(key), out_);
    out_ += ',';
  }
  close(']');
}

void RowWriter::write(const TraceEntry& entry) {
  constexpr const char* kTypes[] = {"restart", "send", "receive", "value", "conflict", "role"};
  const auto& event = entry.event;
  out_ += '{';
  text("type", kTypes[static_cast<std::size_t>(event.kind)]);
  number("at", event.at_ns);
  number("node", event.node.value());
  if (event.kind == trace::Kind::kSend) {
    write_send(entry);
  } else if (event.kind == trace::Kind::kReceive) {
    number("send", entry.send);
  } else if (event.kind == trace::Kind::kRole) {
    text("role", event.name);
    number("term", event.term);
  }
  if (event.kind == trace::Kind::kSend || event.kind == trace::Kind::kRole) {
    number("partition", event.partition.value());
  }
  if (!event.states.empty()) {
    write_states(event);
  }
  if (entry.is_initial) {
    number("initial", true);
  }
  close('}');
}

void RowWriter::write(const Event& event) {
  out_ += '{';
  text("type", event.kind == EventKind::kFault     ? "fault"
               : event.kind == EventKind::kRequest ? "request"
                                                   : "reply");
  number("at", event.at_ns);
  number("node", event.node.value());
  text("text", event.text);
  if (event.kind != EventKind::kFault) {
    const auto& operation = record_.history.at(static_cast<std::size_t>(event.operation));
    number("client", event.client);
    text("key", kvorum::shown(operation.key));
    text("level", operation.level);
    number("start", operation.start_ns);
    if (operation.ended != Ended::kOk) {
      number("failed", true);
    }
    // A read may have been retried on another node.
    if (!has_reply(operation) || operation.node != event.node.value()) {
      number("unanswered", true);
    }
  }
  close('}');
}

std::string limits_reached(const RunTrace& trace) {
  const auto stop = [](const char* what, std::optional<std::int64_t> at_ns) {
    return at_ns ? fmt::format("The trace reached its size limit, so {} end at {:.1f} ms. ", what,
                               static_cast<double>(*at_ns) / 1e6)
                 : "";
  };
  return stop("messages", trace.messages_end_ns) + stop("values and roles", trace.state_end_ns);
}

}  // namespace

void append_diagram(const RunRecord& record, std::size_t max_rows, std::string& out) {
  if (!record.trace) {
    out += "null";
    return;
  }
  auto rows = rows_in_order(record);
  auto omitted = limits_reached(*record.trace);
  if (rows.size() > max_rows && std::erase_if(rows, [&](const DiagramRow& row) {
                                  return row.traced && is_background(*record.trace, *row.traced);
                                }) > 0) {
    omitted += "Background messages are left out because the run is long. ";
  }
  if (rows.size() > max_rows) {
    omitted += fmt::format("The report holds {} of {} events. ", max_rows, rows.size());
    keep_window(record, max_rows, rows);
  }
  out += '{';
  check::append_member("omitted", omitted, out);
  fmt::format_to(std::back_inserter(out), R"("partitions":{},"finished":{},"rows":[)",
                 record.trace->partitions, record.took_ns);
  RowWriter writer(record, out);
  for (const auto& row : rows) {
    row.traced != nullptr ? writer.write(*row.traced) : writer.write(*row.recorded);
  }
  if (!rows.empty()) {
    out.pop_back();
  }
  out += "]}";
}

}  // namespace kvorum::lab
