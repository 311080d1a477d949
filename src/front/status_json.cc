#include "front/status_json.h"

#include <algorithm>

#include "front/api_json.h"
#include "health/text.h"

namespace kvorum::front {
namespace {

void write_fields(const status::Fields& fields, JsonWriter& json) {
  json.begin_object();
  for (const auto& field : fields) {
    const auto text = status::to_text(field.value);
    if (std::holds_alternative<std::string>(field.value) ||
        std::holds_alternative<status::Histogram>(field.value)) {
      json.member(field.name, text);
    } else {
      json.key(field.name).raw(text);
    }
  }
  json.end_object();
}

void write_status_lines(const auto& lines, JsonWriter& json) {
  json.begin_array();
  for (const auto& line : lines) {
    write_fields(status::fields_of(line), json);
  }
  json.end_array();
}

}  // namespace

std::string status_json(const status::NodeStatus& node) {
  std::string out;
  auto json = api_json(out);
  json.begin_object();
  write_fields(status::fields_of(node.node), json.key("node"));
  write_status_lines(node.partitions, json.key("partitions"));
  write_fields(status::fields_of(node.leaderless), json.key("leaderless"));
  write_status_lines(node.peers, json.key("peers"));
  json.key("notes").array_of(node.notes).end_object();
  return out + '\n';
}

void write_section(const status::Info& info, ByteView title, JsonWriter& json) {
  const auto section = std::ranges::find(info.sections, title, &status::Section::title);
  write_fields(section == info.sections.end() ? status::Fields() : section->fields, json);
}

void write_records(const status::Info& info, ByteView kind, JsonWriter& json) {
  json.begin_array();
  for (const auto& section : info.sections) {
    for (const auto& record : section.records) {
      if (record.kind == kind) {
        auto fields = record.fields;
        std::ranges::sort(fields, {}, &status::Field::name);
        write_fields(fields, json);
      }
    }
  }
  json.end_array();
}

}  // namespace kvorum::front
