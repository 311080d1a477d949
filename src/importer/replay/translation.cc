#include "importer/replay/translation.h"

#include <algorithm>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ascii.h"
#include "base/parse.h"

namespace kvorum::app::importer {
namespace {

bool is_any_of(ByteView word, std::initializer_list<ByteView> names) {
  return std::ranges::any_of(names, [word](ByteView name) { return same_word(word, name); });
}

bool is_time_unit(ByteView word) { return is_any_of(word, {"EX", "PX", "EXAT", "PXAT"}); }

// Each rule returns false if it does not apply. The command then has its original form.
class Translator {
 public:
  Translator(std::span<const ByteView> command, const Translation& translation)
      : args_(command), to_(translation) {}

  bool set() { return args_.size() >= 3 && set_all(args_.subspan(1, 2), args_.subspan(3)); }

  bool setex() {
    if (args_.size() != 4) {
      return false;
    }
    const ByteView pair[] = {args_[1], args_[3]};
    const ByteView options[] = {same_word(args_[0], "SETEX") ? "EX" : "PX", args_[2]};
    return set_all(pair, options);
  }

  bool msetex() {
    const auto count = 2 * count_at(1, 2);
    return count > 0 && set_all(args_.subspan(2, count), args_.subspan(2 + count));
  }

  // Of a key, or of hash fields.
  bool expire() {
    const auto name = upper(args_[0]);
    const auto unit =
        std::string(name.find("PEX") <= 1 ? "PX" : "EX") + (name.ends_with("AT") ? "AT" : "");
    const auto time = args_.size() >= 3 ? deadline(unit, args_[2]) : std::nullopt;
    return time && (name.starts_with('H') ? emit({"HPEXPIREAT", args_[1], *time}, args_.subspan(3))
                                          : emit({"PEXPIREAT", args_[1], *time}));
  }

  bool restore() {
    if (args_.size() < 4) {
      return false;
    }
    if (args_[2] == "0") {
      return emit({"RESTORE", args_[1], "0", args_[3], "REPLACE"});
    }
    const bool absolute = std::ranges::any_of(
        args_.subspan(4), [](ByteView option) { return same_word(option, "ABSTTL"); });
    const auto time = deadline(absolute ? "PXAT" : "PX", args_[2]);
    return time && emit({"RESTORE", args_[1], *time, args_[3], "REPLACE", "ABSTTL"});
  }

  // XADD and XTRIM. The source has made the threshold exact, and replicas ignore LIMIT. Redis
  // also replicates an idempotent XADD that added nothing; it is the one without an explicit ID.
  bool trim() {
    std::vector<ByteView> kept;
    bool is_idempotent = false;
    std::size_t i = 0;
    for (; i < args_.size(); ++i) {
      if (i < 2 || is_any_of(args_[i], {"NOMKSTREAM", "DELREF", "ACKED"})) {
        kept.push_back(args_[i]);
      } else if (is_any_of(args_[i], {"MAXLEN", "MINID"}) && i + 1 < args_.size()) {
        kept.push_back(args_[i]);
        if (is_any_of(args_[i + 1], {"=", "~"}) && i + 2 < args_.size()) {
          kept.emplace_back("=");
          ++i;
        }
        kept.push_back(args_[++i]);
      } else if (is_any_of(args_[i], {"IDMP", "IDMPAUTO"}) && i + 2 < args_.size()) {
        const auto option = args_.subspan(i, same_word(args_[i], "IDMP") ? 3 : 2);
        kept.insert(kept.end(), option.begin(), option.end());
        i += option.size() - 1;
        is_idempotent = true;
      } else if (same_word(args_[i], "LIMIT")) {
        ++i;
      } else if (!same_word(args_[i], "KEEPREF")) {
        break;
      }
    }
    const auto rest = args_.subspan(std::min(i, args_.size()));
    const bool is_duplicate = is_idempotent && !rest.empty() && rest[0].ends_with('*');
    return is_duplicate || emit(std::move(kept), rest);
  }

  // Its conditions held at the source.
  bool hsetex() {
    std::optional<std::string> time;
    std::vector<ByteView> options;
    std::span<const ByteView> fields;
    for (std::size_t i = 2; i < args_.size(); ++i) {
      if (same_word(args_[i], "FIELDS") && count_at(i + 1, 2) > 0) {
        fields = args_.subspan(i, 2 + 2 * count_at(i + 1, 2));
        i += fields.size() - 1;
      } else if (is_time_unit(args_[i]) && i + 1 < args_.size()) {
        time = deadline(args_[i], args_[i + 1]);
        options = {"PXAT", time ? ByteView(*time) : args_[i + 1]};
        ++i;
      } else if (!is_any_of(args_[i], {"FNX", "FXX", "NX", "XX"})) {
        options.push_back(args_[i]);
      }
    }
    if (fields.empty()) {
      return false;
    }
    options.insert(options.begin(), {"HSETEX", args_[1]});
    return emit(std::move(options), fields);
  }

  bool xdelex() {
    const auto ids = list_after("IDS", 2, {"KEEPREF"});
    return !ids.empty() && emit({"XDEL", args_[1]}, ids);
  }

  bool function() {
    return args_.size() == 3 && same_word(args_[1], "LOAD") &&
           emit({"FUNCTION", "LOAD", "REPLACE", args_[2]});
  }

 private:
  bool emit(std::vector<ByteView> head, std::span<const ByteView> tail = {}) {
    head.insert(head.end(), tail.begin(), tail.end());
    to_.emit(head);
    return true;
  }

  // The number at that position, if so many items of that width follow it. Otherwise 0.
  std::size_t count_at(std::size_t position, std::size_t width) const {
    const auto count =
        position < args_.size() ? parse_number<std::size_t>(args_[position]).value_or(0) : 0;
    return count > 0 && count <= (args_.size() - position - 1) / width ? count : 0;
  }

  // What follows `[option ...] keyword count`. Empty if there is an option that is not ignorable.
  std::span<const ByteView> list_after(ByteView keyword, std::size_t position,
                                       std::initializer_list<ByteView> ignorable) const {
    while (position < args_.size() && is_any_of(args_[position], ignorable)) {
      ++position;
    }
    const bool found = count_at(position + 1, 1) > 0 && same_word(args_[position], keyword);
    return found ? args_.subspan(position + 2) : std::span<const ByteView>();
  }

  std::optional<std::string> deadline(ByteView unit, ByteView text) const {
    auto time = parse_number<std::int64_t>(text);
    if (!time || __builtin_mul_overflow(*time, upper(unit[0]) == 'E' ? 1000 : 1, &*time) ||
        __builtin_add_overflow(*time, is_any_of(unit, {"EX", "PX"}) ? to_.now_ms : 0, &*time)) {
      return std::nullopt;
    }
    return std::to_string(to_.map_deadline(*time, upper(args_[0][0]) == 'H'));
  }

  bool set_all(std::span<const ByteView> pairs, std::span<const ByteView> options) {
    std::optional<std::string> time;
    std::vector<ByteView> kept;
    for (std::size_t i = 0; i < options.size(); ++i) {
      if (is_time_unit(options[i]) && i + 1 < options.size()) {
        time = deadline(options[i], options[i + 1]);
        kept = {"PXAT", time ? ByteView(*time) : options[i + 1]};
        ++i;
      } else if (is_any_of(options[i], {"IFEQ", "IFNE", "IFDEQ", "IFDNE"})) {
        ++i;
      } else if (!is_any_of(options[i], {"NX", "XX", "GET"})) {
        kept.push_back(options[i]);
      }
    }
    for (std::size_t i = 0; i < pairs.size(); i += 2) {
      emit({"SET", pairs[i], pairs[i + 1]}, kept);
    }
    return true;
  }

  std::span<const ByteView> args_;
  const Translation& to_;
};

}  // namespace

void translate(std::span<const ByteView> command, const Translation& translation) {
  static const std::map<std::string, bool (Translator::*)()> kRules = {
      {"set", &Translator::set},           {"setex", &Translator::setex},
      {"psetex", &Translator::setex},      {"msetex", &Translator::msetex},
      {"expire", &Translator::expire},     {"expireat", &Translator::expire},
      {"pexpire", &Translator::expire},    {"pexpireat", &Translator::expire},
      {"restore", &Translator::restore},   {"restore-asking", &Translator::restore},
      {"xadd", &Translator::trim},         {"xtrim", &Translator::trim},
      {"hsetex", &Translator::hsetex},     {"hexpire", &Translator::expire},
      {"hexpireat", &Translator::expire},  {"hpexpire", &Translator::expire},
      {"hpexpireat", &Translator::expire}, {"xdelex", &Translator::xdelex},
      {"function", &Translator::function}};
  const auto rule = kRules.find(lower(command[0]));
  Translator translator(command, translation);
  if (rule == kRules.end() || !(translator.*rule->second)()) {
    translation.emit(command);
  }
}

}  // namespace kvorum::app::importer
