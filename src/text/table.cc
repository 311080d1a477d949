#include "text/table.h"

#include <fmt/format.h>

#include <algorithm>

namespace kvorum {
namespace {

// In terminal columns, as fmt counts them when it pads. No text has more columns than bytes.
std::size_t display_width(const std::string& text) {
  const auto padding = fmt::formatted_size("{:<{}}", text, text.size()) - text.size();
  return text.size() - padding;
}

}  // namespace

std::string text_table(const TextRows& rows, std::vector<TableColumn> columns) {
  for (const auto& row : rows) {
    columns.resize(std::max(columns.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) {
      columns[i].min_width =
          std::clamp(display_width(row[i]), columns[i].min_width, columns[i].max_width);
    }
  }
  std::string out;
  for (const auto& row : rows) {
    std::string line;
    for (std::size_t i = 0; i < row.size(); ++i) {
      line += columns[i].right_aligned ? fmt::format("{:>{}}  ", row[i], columns[i].min_width)
                                       : fmt::format("{:<{}}  ", row[i], columns[i].min_width);
    }
    out += line.substr(0, line.find_last_not_of(' ') + 1) + '\n';
  }
  return out;
}

}  // namespace kvorum
