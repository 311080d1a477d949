#include "kv/commands/strings/write_options.h"

#include <algorithm>
#include <array>
#include <span>

#include "base/ascii.h"

namespace kvorum::kv {
namespace {

struct ScoreWord {
  ByteView word;
  bool ScoreOptions::* option;
};

constexpr std::size_t kGeoaddWords = 3;
constexpr std::array<ScoreWord, 6> kScoreWords = {{
    {"NX", &ScoreOptions::only_new},
    {"XX", &ScoreOptions::only_old},
    {"CH", &ScoreOptions::changes},
    {"GT", &ScoreOptions::greater},
    {"LT", &ScoreOptions::less},
    {"INCR", &ScoreOptions::adds},
}};

ScoreOptions parse_score_options(const Command& command, std::span<const ScoreWord> words) {
  ScoreOptions options;
  for (; options.end < command.args.size(); ++options.end) {
    const auto found = std::ranges::find_if(words, [&](const ScoreWord& one) {
      return same_word(one.word, command.args[options.end]);
    });
    if (found == words.end()) {
      break;
    }
    options.*found->option = true;
  }
  return options;
}

}  // namespace

ScoreOptions zadd_options(const Command& command) {
  return parse_score_options(command, kScoreWords);
}

ScoreOptions geoadd_options(const Command& command) {
  return parse_score_options(command, std::span(kScoreWords).first(kGeoaddWords));
}

}  // namespace kvorum::kv
