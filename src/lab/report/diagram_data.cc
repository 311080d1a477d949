#include "lab/report/diagram_data.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <vector>

#include "base/shown_text.h"
#include "text/json_writer.h"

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
  RowWriter(const RunRecord& record, JsonWriter& json) : record_(record), json_(json) {}

  void write(const TraceEntry& entry);
  void write(const Event& event);

 private:
  void write_send(const TraceEntry& entry);
  void write_states(const trace::Event& event);
  std::string name_of(const Dot& dot);

  const RunRecord& record_;
  JsonWriter& json_;
  std::map<NodeId, std::vector<Incarnation>> incarnations_;
};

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
  json_.key("states").begin_array();
  for (const auto& state : event.states) {
    json_.begin_object();
    json_.member("key", kvorum::shown(state.key));
    json_.key("siblings").begin_array();
    for (const auto& sibling : state.siblings) {
      json_.begin_object();
      if (sibling.value) {
        json_.member("value", kvorum::shown(*sibling.value));
      }
      if (sibling.dot.counter != 0) {
        json_.member("dot", name_of(sibling.dot));
      }
      json_.end_object();
    }
    json_.end_array();
    std::vector<std::string> clock;
    std::ranges::transform(state.clock, std::back_inserter(clock),
                           [this](const Dot& dot) { return name_of(dot); });
    if (!clock.empty()) {
      json_.member("clock", fmt::format("[{}]", fmt::join(clock, ", ")));
    } else if (state.index != 0) {
      json_.member("index", state.index);
    }
    json_.end_object();
  }
  json_.end_array();
}

void RowWriter::write_send(const TraceEntry& entry) {
  constexpr const char* kTopics[] = {"election", "replication", "ack",
                                     "read",     "repair",      "background"};
  constexpr const char* kDeliveries[] = {"delivered", "dropped", "link down", "pending"};
  const auto& event = entry.event;
  json_.member("id", &entry - record_.trace->entries.data());
  json_.member("to", event.peer.value());
  json_.member("topic", kTopics[static_cast<std::size_t>(event.topic)]);
  json_.member("name", event.name);
  json_.member("detail", event.detail);
  json_.member("delivery", kDeliveries[static_cast<std::size_t>(entry.delivery)]);
  json_.key("keys").begin_array();
  for (const auto& key : event.keys) {
    json_.value(kvorum::shown(key));
  }
  json_.end_array();
}

void RowWriter::write(const TraceEntry& entry) {
  constexpr const char* kTypes[] = {"restart", "send", "receive", "value", "conflict", "role"};
  const auto& event = entry.event;
  json_.begin_object();
  json_.member("type", kTypes[static_cast<std::size_t>(event.kind)]);
  json_.member("at", event.at_ns);
  json_.member("node", event.node.value());
  if (event.kind == trace::Kind::kSend) {
    write_send(entry);
  } else if (event.kind == trace::Kind::kReceive) {
    json_.member("send", entry.send);
  } else if (event.kind == trace::Kind::kRole) {
    json_.member("role", event.name);
    json_.member("term", event.term);
  }
  if (event.kind == trace::Kind::kSend || event.kind == trace::Kind::kRole) {
    json_.member("partition", event.partition.value());
  }
  if (!event.states.empty()) {
    write_states(event);
  }
  if (entry.is_initial) {
    json_.member("initial", true);
  }
  json_.end_object();
}

void RowWriter::write(const Event& event) {
  json_.begin_object();
  json_.member("type", event.kind == EventKind::kFault     ? "fault"
                       : event.kind == EventKind::kRequest ? "request"
                                                           : "reply");
  json_.member("at", event.at_ns);
  json_.member("node", event.node.value());
  json_.member("text", event.text);
  if (event.kind != EventKind::kFault) {
    const auto& operation = record_.history.at(static_cast<std::size_t>(event.operation));
    json_.member("client", event.client);
    json_.member("key", kvorum::shown(operation.key));
    json_.member("level", operation.level);
    json_.member("start", operation.start_ns);
    if (operation.ended != Ended::kOk) {
      json_.member("failed", true);
    }
    // A read may have been retried on another node.
    if (!has_reply(operation) || operation.node != event.node.value()) {
      json_.member("unanswered", true);
    }
  }
  json_.end_object();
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
  JsonWriter json(out);
  json.begin_object().member("omitted", omitted).member("partitions", record.trace->partitions);
  json.member("finished", record.took_ns).key("rows").begin_array();
  RowWriter writer(record, json);
  for (const auto& row : rows) {
    row.traced != nullptr ? writer.write(*row.traced) : writer.write(*row.recorded);
  }
  json.end_array().end_object();
}

}  // namespace kvorum::lab
