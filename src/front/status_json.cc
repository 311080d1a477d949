#include "front/status_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "front/http_response.h"
#include "model/status/text.h"

namespace kvorum::front {
namespace {

std::string value_json(const status::Value& value) {
  const auto text = status::to_text(value);
  const bool is_string = std::holds_alternative<std::string>(value) ||
                         std::holds_alternative<status::Histogram>(value);
  return is_string ? json_text(text) : text;
}

std::string fields_json(const status::Fields& fields) {
  std::string members;
  for (const auto& field : fields) {
    members += fmt::format(R"({}"{}":{})", members.empty() ? "" : ",", field.name,
                           value_json(field.value));
  }
  return '{' + members + '}';
}

std::string line_json(const std::string& note) { return json_text(note); }
std::string line_json(const auto& object) { return fields_json(status::fields_of(object)); }

std::string lines_json(const auto& lines) {
  std::string elements;
  for (const auto& line : lines) {
    elements.append(elements.empty() ? "" : ",").append(line_json(line));
  }
  return '[' + elements + ']';
}

}  // namespace

std::string status_json(const status::NodeStatus& node) {
  return fmt::format(R"({{"node":{},"partitions":{},"leaderless":{},"peers":{},"notes":{}}})"
                     "\n",
                     line_json(node.node), lines_json(node.partitions), line_json(node.leaderless),
                     lines_json(node.peers), lines_json(node.notes));
}

std::string section_json(const status::Info& info, ByteView title) {
  const auto section = std::ranges::find(info.sections, title, &status::Section::title);
  return section == info.sections.end() ? "{}" : fields_json(section->fields);
}

std::string records_json(const status::Info& info, ByteView kind) {
  std::vector<std::string> objects;
  for (const auto& section : info.sections) {
    for (const auto& record : section.records) {
      if (record.kind == kind) {
        auto fields = record.fields;
        std::ranges::sort(fields, {}, &status::Field::name);
        objects.push_back(fields_json(fields));
      }
    }
  }
  return fmt::format("[{}]", fmt::join(objects, ","));
}

}  // namespace kvorum::front
