#include "health/text.h"

#include <fmt/format.h>

#include <iterator>

#include "health/status_reply.h"
#include "model/reply.h"

namespace kvorum::status {
namespace {

void append_value(std::integral auto number, std::string& text) {
  const fmt::format_int digits(number);
  text.append(digits.data(), digits.size());
}

void append_value(const Decimal& number, std::string& text) {
  fmt::format_to(std::back_inserter(text), "{:.{}f}", number.value, number.digits);
}

void append_value(const std::string& string, std::string& text) { text += string; }

// "100=5,250=9,inf=10,sum=3010"
void append_value(const Histogram& histogram, std::string& text) {
  for (const auto& bucket : histogram.buckets) {
    append_value(bucket.limit_usec, text);
    text += '=';
    append_value(bucket.count, text);
    text += ',';
  }
  fmt::format_to(std::back_inserter(text), "inf={},sum={}", histogram.count, histogram.sum_usec);
}

void append_fields(const Fields& fields, char assign, ByteView separator, std::string& text) {
  for (const auto& field : fields) {
    if (&field != fields.data()) {
      text += separator;
    }
    text += field.name;
    text += assign;
    std::visit([&text](const auto& value) { append_value(value, text); }, field.value);
  }
}

void append_status_line(const auto& object, std::string& text) {
  append_fields(fields_of(object), ':', " ", text);
  text += '\n';
}

void append_status_lines(const auto& objects, std::string& text) {
  for (const auto& object : objects) {
    append_status_line(object, text);
  }
}

}  // namespace

std::string to_text(const Value& value) {
  std::string text;
  std::visit([&text](const auto& alternative) { append_value(alternative, text); }, value);
  return text;
}

std::string to_text(const NodeStatus& status) {
  std::string text;
  append_status_line(status.node, text);
  append_status_lines(status.partitions, text);
  text += "leaderless: ";
  append_status_line(status.leaderless, text);
  append_status_lines(status.peers, text);
  append_status_lines(status.members, text);
  append_status_lines(status.rebalancing, text);
  for (const auto& note : status.notes) {
    text.append("note: ").append(note).append("\n");
  }
  return text;
}

std::string to_text(const Readiness& readiness) {
  std::string text;
  append_fields(fields_of(readiness), ':', " ", text);
  return text;
}

std::string to_text(const Info& info) {
  std::string text;
  for (const auto& section : info.sections) {
    text.append(text.empty() ? "# " : "\r\n# ").append(section.title).append("\r\n");
    append_fields(section.fields, ':', "\r\n", text);
    text.append(section.fields.empty() ? "" : "\r\n").append(to_text(section.records));
  }
  return text;
}

std::string to_text(std::span<const Record> records) {
  std::string text;
  for (const auto& record : records) {
    text.append(record.kind).append(record.id).append(":");
    append_fields(record.fields, '=', ",", text);
    text += "\r\n";
  }
  return text;
}

std::string to_text(const NodeSummary& summary) {
  std::string text = ",";
  append_fields(fields_of(summary), '=', ",", text);
  std::vector<Record> records;
  append_link_records(summary, records);
  return text.append("\r\n").append(to_text(records));
}

}  // namespace kvorum::status

namespace kvorum {

void write_report(ReplyWriter& writer, StatusReply reply) {
  if (writer.take_report(reply)) return;
  writer.bulk(std::visit([](const auto& content) { return kvorum::status::to_text(content); },
                         reply.content));
}

}  // namespace kvorum
