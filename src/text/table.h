// Tables as text, in columns that are two spaces apart.
#pragma once

#include <cstddef>
#include <limits>
#include <string>
#include <vector>

namespace kvorum {

using TextRows = std::vector<std::vector<std::string>>;

// A column is as wide as its widest cell, within these limits. A longer cell shifts only its line.
struct TableColumn {
  std::size_t min_width = 0;
  std::size_t max_width = std::numeric_limits<std::size_t>::max();
  bool right_aligned = false;
};

constexpr TableColumn number_column(std::size_t width) { return {width, width, true}; }

// Each line ends with a newline, and has no trailing spaces. `columns` describes the first ones.
std::string text_table(const TextRows& rows, std::vector<TableColumn> columns = {});

}  // namespace kvorum
