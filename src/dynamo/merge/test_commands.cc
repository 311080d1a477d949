#include "dynamo/merge/test_commands.h"

#include <fmt/format.h>

#include <set>
#include <sstream>
#include <utility>
#include <vector>

#include "base/codec.h"

namespace kvorum::dynamo::test {
namespace {

struct Verb {
  ValueType type;
  Edit::Step::Action action;
  Entry::Rule rule = Entry::Rule::kLast;
};

void read_step(const Verb& verb, std::istream& words, Edit& edit) {
  edit.type = verb.type;
  edit.rule = verb.rule;
  Edit::Step& step = edit.steps.emplace_back();
  step.action = verb.action;
  if (verb.type != ValueType::kString) {
    words >> step.name;
  }
  if (verb.action == Edit::Step::Action::kRemove || verb.type == ValueType::kSet) {
    return;
  }
  std::string argument;
  words >> argument;
  if (verb.action == Edit::Step::Action::kAdd) {
    step.amount = Amount(std::stoll(argument));
  } else if (verb.type == ValueType::kSortedSet) {
    put_fixed(step.value, std::stod(argument));
  } else {
    step.value = argument;
  }
}

// Increments on a base that is no number are not shown.
std::string show_element(const ShownElement& element) {
  const std::string base = element.base.value_or("0");
  const bool is_number = !base.empty() && base.find_first_not_of("-0123456789") == base.npos;
  return element.sum && is_number ? std::to_string(std::stoll(base) + *element.sum) : base;
}

Bytes size_of(const Interpreter::Call& call) {
  return std::to_string(call.record.exists(call.now) ? call.record.size() : 0);
}

}  // namespace

std::optional<Edit> parse_edit(const std::string& command) {
  using enum ValueType;
  using enum Edit::Step::Action;
  static const std::map<std::string, Verb> verbs = {
      {"set", {kString, kPut}},
      {"incr", {kString, kAdd}},
      {"sadd", {kSet, kPut}},
      {"srem", {kSet, kRemove}},
      {"hset", {kHash, kPut}},
      {"hincr", {kHash, kAdd}},
      {"hdel", {kHash, kRemove}},
      {"zadd", {kSortedSet, kPut}},
      {"zincr", {kSortedSet, kAdd}},
      {"zgt", {kSortedSet, kPut, Entry::Rule::kMaxScore}},
      {"zlt", {kSortedSet, kPut, Entry::Rule::kMinScore}},
      {"unite", {kString, kPut, Entry::Rule::kUnion}}};
  Edit edit;
  std::istringstream words(command);
  for (std::string word; words >> word;) {
    edit.clears = edit.clears || word == "set" || word == "del";
    if (word == "set" || word == "persist") {
      edit.expiry = Edit::Expiry::kPersist;
    }
    if (const auto verb = verbs.find(word); verb != verbs.end()) {
      read_step(verb->second, words, edit);
    } else if (std::int64_t time = 0; word == "expire" && words >> time) {
      edit.expiry = Edit::Expiry::kSet;
      edit.deadline = WallMs(time);
    } else if (word != "del" && word != "persist") {
      return std::nullopt;
    }
  }
  return edit;
}

std::string show(ValueType type, const std::map<std::string, ShownElement>& elements,
                 std::optional<WallMs> deadline) {
  if (type == ValueType::kNone) {
    return "-";
  }
  std::vector<std::string> parts;
  parts.reserve(elements.size());
  for (const auto& [name, element] : elements) {
    parts.push_back(type == ValueType::kString ? show_element(element)
                    : type == ValueType::kSet  ? name
                                               : name + "=" + show_element(element));
  }
  std::string text = fmt::format("{}", fmt::join(parts, " "));
  if (type != ValueType::kString) {
    const char* brackets = type == ValueType::kSet ? "{}" : type == ValueType::kHash ? "[]" : "<>";
    text = brackets[0] + text + brackets[1];
  }
  return deadline ? fmt::format("{}@{}", text, deadline->value()) : text;
}

std::string show(const MergeRecord& record) {
  std::map<std::string, ShownElement> elements;
  record.each([&](ByteView name, const ElementValue& value) {
    ShownElement& element = elements[std::string(name)];
    if (value.base) {
      element.base = record.type() == ValueType::kSortedSet
                         ? fmt::format("{}", Reader(*value.base).fixed<double>())
                         : std::string(*value.base);
    }
    if (!value.united.empty()) {
      std::multiset<ByteView> all(value.united.begin(), value.united.end());
      all.insert(value.base.value_or(""));
      element.base = fmt::format("{}", fmt::join(all, "+"));
    }
    element.sum = value.sum ? value.sum->to_integer() : std::nullopt;
  });
  return show(record.type(), elements, record.deadline());
}

Bytes row_bytes(const MergeRecord& record) {
  Row row;
  record.to_row(row);
  Bytes bytes;
  encode(row, bytes);
  return bytes;
}

kvorum::Result<void> TestInterpreter::write(const Call& call, std::vector<Edit>& edits,
                                            Bytes& reply) {
  auto parsed = parse_edit(std::string(call.command));
  if (!parsed) {
    return fail(ErrorCode::kGeneric, "unknown command");
  }
  edits.front() = std::move(*parsed);
  reply = size_of(call);
  return {};
}

kvorum::Result<void> TestInterpreter::read(const Call& call, Bytes& reply) {
  if (call.command == "size") {
    reply = size_of(call);
  } else if (call.command == "all") {
    reply = call.record.exists(call.now) ? show(call.record) : "-";
  } else {
    return fail(ErrorCode::kGeneric, "unknown command");
  }
  return {};
}

}  // namespace kvorum::dynamo::test
