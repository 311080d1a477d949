// The commands for TTLs of hash fields. Replies and error texts are those of Redis 8.
#include <algorithm>
#include <array>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"
#include "kv/legacy/rules.h"
#include "kv/storage/field_ttls.h"

namespace kvorum::kv::calls {
namespace {

enum FieldReply : std::int64_t { kNoField = -2, kNoTtl, kConditionFailed, kChanged, kDeleted };

struct TimeUnit {
  ByteView option;
  std::int64_t ms;
  bool is_relative;
};
constexpr TimeUnit kEx{"EX", 1000, true};
constexpr TimeUnit kPx{"PX", 1, true};
constexpr TimeUnit kExAt{"EXAT", 1000, false};
constexpr TimeUnit kPxAt{"PXAT", 1, false};

// The positions of the arguments after `FIELDS count`.
using FieldArguments = std::optional<Span>;

// Like the other parsers here, it returns nothing after it has sent an error.
std::optional<WallMs> parse_field_deadline(const CallStep& step, std::size_t at, TimeUnit unit) {
  auto time = integer(step, at);
  if (!time) {
    return std::nullopt;
  }
  if (*time < 0) {
    refuse(step, "invalid expire time, must be >= 0");
    return std::nullopt;
  }
  const auto base = unit.is_relative ? step.now.value() : 0;
  if (*time > (kMaxFieldDeadlineMs - base) / unit.ms) {
    refuse(step,
           fmt::format("invalid expire time in '{}' command", cmd::spec_of(step.command).name));
    return std::nullopt;
  }
  const WallMs named(base + *time * unit.ms);
  return unit.is_relative
             ? named
             : std::min(step.table.clock_offset().to_log(named), WallMs(kMaxFieldDeadlineMs));
}

// For the commands that have nothing between the key and FIELDS, and nothing after the fields.
FieldArguments parse_only_fields(const CallStep& step) {
  const auto count = parse_integer(step.arg(2)).value_or(0);
  if (!same_word(step.arg(1), "FIELDS")) {
    refuse(step, "Mandatory argument FIELDS is missing or not at the right position");
  } else if (count < 1) {
    refuse(step, "Number of fields must be a positive integer");
  } else if (static_cast<std::size_t>(count) != step.count() - 3) {
    refuse(step, "The `numfields` parameter must match the number of arguments");
  } else {
    return Span{3, step.count()};
  }
  return std::nullopt;
}

struct FieldOptions {
  Span fields;
  std::optional<WallMs> deadline;
  bool has_time_option = false;        // also PERSIST and KEEPTTL
  Bytes condition;                     // in upper case
  std::optional<bool> key_must_exist;  // XX or NX of HSETEX
};

// Parses options in any order, before and after `FIELDS count field ...`.
class FieldOptionParser {
 public:
  struct Syntax {
    std::size_t first = 1;
    std::size_t arguments_per_field = 1;
    ByteView untimed = {};  // PERSIST or KEEPTTL; with it, the command takes EX and the like
    std::array<ByteView, 4> conditions = {};
    bool has_key_conditions = false;
  };

  FieldOptionParser(const CallStep& step, const Syntax& syntax)
      : step_(step), syntax_(syntax), at_(syntax.first) {}

  std::optional<FieldOptions> parse() && {
    while (at_ < step_.count()) {
      if (!parse_option()) {
        return std::nullopt;
      }
    }
    if (options_.fields.size() == 0) {
      fail_with("missing FIELDS argument");
      return std::nullopt;
    }
    if (has_second_condition_) {
      fail_with("Multiple condition flags specified");
      return std::nullopt;
    }
    return std::move(options_);
  }

 private:
  bool takes_time_option() const { return !syntax_.untimed.empty(); }

  bool fail_with(std::string text) {
    refuse(step_, std::move(text));
    return false;
  }

  bool parse_option() {
    const auto word = step_.arg(at_++);
    if (same_word(word, "FIELDS")) {
      return parse_fields();
    }
    for (const auto& unit : {kEx, kPx, kExAt, kPxAt}) {
      if (takes_time_option() && same_word(word, unit.option)) {
        return begin_time_option() && parse_time(unit);
      }
    }
    if (takes_time_option() && same_word(word, syntax_.untimed)) {
      return begin_time_option();
    }
    if (syntax_.has_key_conditions && (same_word(word, "NX") || same_word(word, "XX"))) {
      const bool must_exist = same_word(word, "XX");
      return std::exchange(options_.key_must_exist, must_exist) != !must_exist ||
             fail_with("syntax error");
    }
    if (word.empty() || std::ranges::none_of(syntax_.conditions, [word](ByteView condition) {
          return same_word(word, condition);
        })) {
      return fail_with("unknown argument: " + printable(word));
    }
    if (takes_time_option() && !options_.condition.empty()) {
      return fail_with("Only one of FXX or FNX arguments can be specified");
    }
    has_second_condition_ |= !options_.condition.empty() && !same_word(word, options_.condition);
    options_.condition = upper(word);
    return true;
  }

  bool parse_fields() {
    if (options_.fields.size() > 0) {
      return fail_with("FIELDS keyword specified multiple times");
    }
    if (at_ + (takes_time_option() ? 1 : 2) > step_.count()) {
      return fail_with(takes_time_option()
                           ? fmt::format("wrong number of arguments for '{}' command",
                                         cmd::spec_of(step_.command).name)
                           : "FIELDS requires at least numfields and one field argument");
    }
    const auto count = parse_integer(step_.arg(at_++)).value_or(0);
    if (count < 1 || count > INT32_MAX) {
      return fail_with(takes_time_option() ? "invalid number of fields"
                                           : "Parameter `numFields` should be greater than 0");
    }
    options_.fields = {at_, at_ + static_cast<std::size_t>(count) * syntax_.arguments_per_field};
    at_ = options_.fields.end;
    return at_ <= step_.count() || fail_with("wrong number of arguments");
  }

  bool begin_time_option() {
    return !std::exchange(options_.has_time_option, true) ||
           fail_with(fmt::format("Only one of EX, PX, EXAT, PXAT or {} arguments can be specified",
                                 syntax_.untimed));
  }

  bool parse_time(TimeUnit unit) {
    if (at_ == step_.count()) {
      return fail_with("missing expire time");
    }
    options_.deadline = parse_field_deadline(step_, at_++, unit);
    return options_.deadline.has_value();
  }

  const CallStep& step_;
  Syntax syntax_;
  std::size_t at_;
  FieldOptions options_;
  bool has_second_condition_ = false;
};

// Changes the fields of one hash, and at the end stores it and reports the events.
class FieldEditor {
 public:
  FieldEditor(const CallStep& step, Collection& hash) : step_(step), hash_(hash) {}

  void set(ByteView field, ByteView value) {
    hash_.set_field(field, value);
    if (const auto* packed = hash_.packed(); packed && step_.table.is_large(packed->bytes())) {
      hash_.make_large();
    }
    has_set_ = true;
  }

  // The field exists. A deadline that has passed deletes it.
  FieldReply expire(ByteView field, WallMs deadline) {
    if (deadline <= step_.now) {
      erase(field);
      return kDeleted;
    }
    hash_.set_deadline(field, deadline);
    has_expired_ = true;
    return kChanged;
  }

  FieldReply persist(ByteView field) {
    if (!FieldTtls(hash_.elements().large()).of(field)) {
      return kNoTtl;
    }
    hash_.set_deadline(field, std::nullopt);
    has_persisted_ = true;
    return kChanged;
  }

  void erase(ByteView field) {
    if (const auto found = hash_.find(field)) {  // a trial may not find it again
      hash_.erase(*found);
      has_deleted_ = true;
    }
  }

  void finish() {
    const std::pair<bool, ByteView> events[] = {{has_set_, "hset"},
                                                {has_expired_, "hexpire"},
                                                {has_persisted_ && !has_set_, "hpersist"},
                                                {has_deleted_, "hdel"}};
    if (!has_set_ && !has_expired_ && !has_persisted_ && !has_deleted_) {
      return;
    }
    const bool is_empty = hash_.size() == 0;
    keep(step_, hash_);
    for (const auto& [happened, name] : events) {
      if (happened) {
        notify(step_, {kHashEvents, name, step_.arg(0)});
      }
    }
    if (is_empty) {
      notify(step_, {kGenericEvents, "del", step_.arg(0)});
    }
  }

 private:
  const CallStep& step_;
  Collection& hash_;
  bool has_set_ = false;
  bool has_expired_ = false;
  bool has_persisted_ = false;
  bool has_deleted_ = false;
};

// A field without a TTL counts as expiring last.
bool condition_holds(ByteView condition, std::optional<WallMs> current, WallMs wanted) {
  return condition == "NX"   ? !current
         : condition == "XX" ? current.has_value()
         : condition == "GT" ? current && wanted > *current
         : condition == "LT" ? !current || wanted < *current
                             : true;
}

// Replies with an array: change(editor, field) for each field that exists.
template <class Change>
void change_fields(const CallStep& step, Collection& hash, Span fields, const Change& change) {
  FieldEditor editor(step, hash);
  step.reply.array(fields.size());
  for (auto at = fields.first; at < fields.end; ++at) {
    const auto field = step.arg(at);
    step.reply.integer(hash.find(field) ? change(editor, field) : kNoField);
  }
  editor.finish();
}

// Replies with the fields' values, and calls change(editor, field) for each one that exists.
template <class Change>
void get_fields(const CallStep& step, Collection& hash, Span fields, const Change& change) {
  std::size_t bytes = 0;
  for (auto at = fields.first; at < fields.end; ++at) {
    bytes += hash.find(step.arg(at)).value_or(Element()).value.size();
  }
  if (!reserve_memory(step.table, {.output = bytes})) {
    return;
  }
  FieldEditor editor(step, hash);
  step.reply.array(fields.size());
  for (auto at = fields.first; at < fields.end; ++at) {
    if (const auto found = hash.find(step.arg(at))) {
      step.reply.bulk(found->value);
      change(editor, step.arg(at));
    } else {
      step.reply.nil();
    }
  }
  editor.finish();
}

void set_field_ttls(const CallStep& step, TimeUnit unit) {
  auto hash = open(step, step.arg(0), Type::kHash);
  const auto deadline = hash ? parse_field_deadline(step, 1, unit) : std::nullopt;
  const auto options =
      deadline
          ? FieldOptionParser(step, {.first = 2, .conditions = {"NX", "XX", "GT", "LT"}}).parse()
          : std::nullopt;
  if (!options) {
    return;
  }
  change_fields(step, *hash, options->fields, [&](FieldEditor& editor, ByteView field) {
    const auto current =
        options->condition.empty() ? std::nullopt : FieldTtls(hash->elements().large()).of(field);
    return condition_holds(options->condition, current, *deadline) ? editor.expire(field, *deadline)
                                                                   : kConditionFailed;
  });
}

void report_field_ttls(const CallStep& step, TimeUnit unit) {
  const auto hash = elements_of(step, step.arg(0), Type::kHash);
  const auto fields = hash ? parse_only_fields(step) : std::nullopt;
  if (!fields) {
    return;
  }
  const FieldTtls ttls(hash->large());
  const auto base =
      unit.is_relative ? step.now.value() : step.table.clock_offset().to_log(WallMs()).value();
  step.reply.array(fields->size());
  for (auto at = fields->first; at < fields->end; ++at) {
    if (const auto deadline = ttls.of(step.arg(at))) {
      step.reply.integer((std::max<std::int64_t>(deadline->value() - base, 0) + unit.ms - 1) /
                         unit.ms);
    } else {
      step.reply.integer(hash->find(step.arg(at)) ? kNoTtl : kNoField);
    }
  }
}

}  // namespace

void hexpire(const CallStep& step) { set_field_ttls(step, kEx); }
void hpexpire(const CallStep& step) { set_field_ttls(step, kPx); }
void hexpireat(const CallStep& step) { set_field_ttls(step, kExAt); }
void hpexpireat(const CallStep& step) { set_field_ttls(step, kPxAt); }

void httl(const CallStep& step) { report_field_ttls(step, kEx); }
void hpttl(const CallStep& step) { report_field_ttls(step, kPx); }
void hexpiretime(const CallStep& step) { report_field_ttls(step, kExAt); }
void hpexpiretime(const CallStep& step) { report_field_ttls(step, kPxAt); }

void hpersist(const CallStep& step) {
  auto hash = open(step, step.arg(0), Type::kHash);
  if (const auto fields = hash ? parse_only_fields(step) : std::nullopt) {
    change_fields(step, *hash, *fields,
                  [](FieldEditor& editor, ByteView field) { return editor.persist(field); });
  }
}

void hgetdel(const CallStep& step) {
  auto hash = open(step, step.arg(0), Type::kHash);
  if (const auto fields = hash ? parse_only_fields(step) : std::nullopt) {
    get_fields(step, *hash, *fields,
               [](FieldEditor& editor, ByteView field) { editor.erase(field); });
  }
}

void hgetex(const CallStep& step) {
  auto hash = open(step, step.arg(0), Type::kHash);
  const auto options =
      hash ? FieldOptionParser(step, {.untimed = "PERSIST"}).parse() : std::nullopt;
  if (!options) {
    return;
  }
  get_fields(step, *hash, options->fields, [&options](FieldEditor& editor, ByteView field) {
    if (options->deadline) {
      editor.expire(field, *options->deadline);
    } else if (options->has_time_option) {
      editor.persist(field);
    }
  });
}

void hsetex(const CallStep& step) {
  const auto options =
      FieldOptionParser(step, {.arguments_per_field = 2,
                               .untimed = "KEEPTTL",
                               .conditions = {"FNX", "FXX"},
                               .has_key_conditions = !legacy::lacks_redis8_options(step.command)})
          .parse();
  auto hash = options ? open(step, step.arg(0), Type::kHash) : std::nullopt;
  if (!hash) {
    return;
  }
  if (options->key_must_exist == (hash->size() == 0)) {
    return step.reply.integer(0);
  }
  const auto fields = options->fields;
  for (auto at = fields.first; !options->condition.empty() && at < fields.end; at += 2) {
    if (hash->find(step.arg(at)).has_value() != (options->condition == "FXX")) {
      return step.reply.integer(0);
    }
  }
  FieldEditor editor(step, *hash);
  for (auto at = fields.first; at < fields.end; at += 2) {
    editor.set(step.arg(at), step.arg(at + 1));
    if (options->deadline) {
      editor.expire(step.arg(at), *options->deadline);
    } else if (!options->has_time_option) {
      editor.persist(step.arg(at));
    }
  }
  editor.finish();
  step.reply.integer(1);
}

}  // namespace kvorum::kv::calls
