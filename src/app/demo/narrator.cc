#include "app/demo/narrator.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <string>

#include "base/words.h"

namespace kvorum::app {
namespace {

constexpr std::size_t kNarrationWidth = 80;

// A reader that has gone must not keep the demonstration from cleaning up, so errors are ignored.
void print_narration(const std::string& text) {
  std::fputs(text.c_str(), stdout);
  std::fflush(stdout);
}

void print_paragraph(const std::string& label, std::string_view text) {
  std::string lines = '\n' + label;
  auto column = label.size();
  for (const auto word : split_words(text)) {
    if (column > label.size()) {
      const bool fits = column + 1 + word.size() <= kNarrationWidth;
      lines += fits ? " " : '\n' + std::string(label.size(), ' ');
      column = fits ? column + 1 : label.size();
    }
    lines += word;
    column += word.size();
  }
  print_narration(lines + '\n');
}

}  // namespace

void Narrator::say(std::string_view text) { print_paragraph("", text); }

void Narrator::show(std::string_view lines) {
  while (!lines.empty()) {
    const auto line = lines.substr(0, lines.find('\n'));
    print_narration(line.empty() ? "\n" : fmt::format("     {}\n", line));
    lines.remove_prefix(std::min(line.size() + 1, lines.size()));
  }
}

void Narrator::begin_step(std::string_view text) {
  if (!text.empty()) {
    print_paragraph(fmt::format("{}. ", ++steps_), text);
  }
}

}  // namespace kvorum::app
