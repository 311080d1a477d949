// Hashes.
#include <cmath>

#include "kv/base/number.h"
#include "kv/commands/call.h"

namespace kvorum::kv::calls {
namespace {

// The hash with the fields and values of the arguments. One walk for all of them.
Packed with_fields(const CallStep& step, const Elements& before) {
  const Names names(step, 1, 2);
  std::vector<std::size_t> last(step.count());  // the argument whose value a field gets
  auto bytes = Elements::kHeadBytes + before.bytes().size();
  for (std::size_t i = 1; i < step.count(); i += 2) {
    last[names.first_like(i)] = i + 1;
    bytes += step.arg(i).size() + step.arg(i + 1).size() + 2;
  }
  auto after = Packed::emptied(before);
  after.reserve(bytes);
  for (const auto& element : before) {
    if (const auto at = names.find(element.name)) {
      after.append(element.name, step.arg(last[at]));
      last[at] = 0;
    } else {
      after.append(element);
    }
  }
  for (std::size_t i = 1; i < step.count(); i += 2) {
    if (last[i] != 0) {
      after.append(step.arg(i), step.arg(last[i]));
    }
  }
  return after;
}

// The number of new fields. Nothing: an error was answered.
std::optional<std::size_t> set_fields(const CallStep& step, const char* name) {
  if (step.count() % 2 == 0) {
    refuse(step, fmt::format("wrong number of arguments for '{}' command", name));
    return std::nullopt;
  }
  auto hash = open(step, step.arg(0), Type::kHash);
  if (!hash) {
    return std::nullopt;
  }
  const auto before = hash->size();
  if (auto* const packed = hash->packed(); packed != nullptr && step.count() > 3) {
    *packed = with_fields(step, packed->elements());
  } else {
    for (std::size_t i = 1; i < step.count(); i += 2) {
      hash->set_field(step.arg(i), step.arg(i + 1));
      if (!step.command.has(kFloatResult)) {
        hash->set_deadline(step.arg(i), std::nullopt);
      }
    }
  }
  const auto added = hash->size() - before;
  return keep(step, *hash) ? std::optional(added) : std::nullopt;
}

void reply_parts(const CallStep& step, bool names) {
  if (const auto hash = elements_of(step, step.arg(0), Type::kHash)) {
    step.reply.array(hash->size());
    for (const auto& element : *hash) {
      step.reply.bulk(names ? element.name : element.value);
    }
  }
}

}  // namespace

void hset(const CallStep& step) {
  if (const auto added = set_fields(step, "hset")) {
    step.reply.integer(static_cast<std::int64_t>(*added));
  }
}

void hmset(const CallStep& step) {
  if (set_fields(step, "hmset")) {
    step.reply.status("OK");
  }
}

void hsetnx(const CallStep& step) {
  auto hash = open(step, step.arg(0), Type::kHash);
  if (!hash) {
    return;
  }
  if (hash->find(step.arg(1))) {
    return step.reply.integer(0);
  }
  hash->add({step.arg(1), step.arg(2)});
  if (keep(step, *hash)) {
    step.reply.integer(1);
  }
}

void hdel(const CallStep& step) { remove_named(step, Type::kHash); }

void hincrby(const CallStep& step) {
  const auto delta = integer(step, 2);
  auto hash = delta ? open(step, step.arg(0), Type::kHash) : std::nullopt;
  if (!hash) {
    return;
  }
  const auto old = hash->find(step.arg(1));
  const auto number = old ? parse_integer(old->value) : std::optional<std::int64_t>(0);
  if (!number) {
    return refuse(step, "hash value is not an integer");
  }
  std::int64_t sum = 0;
  if (__builtin_add_overflow(*number, *delta, &sum)) {
    return refuse(step, ErrorCode::kOverflow);
  }
  hash->set_field(step.arg(1), old, std::to_string(sum));
  if (keep(step, *hash)) {
    step.reply.integer(sum);
  }
}

void hincrbyfloat(const CallStep& step) {
  const auto delta = parse_float(step.arg(2));
  if (!delta) {
    return refuse(step, ErrorCode::kNotFloat);
  }
  if (std::isinf(*delta)) {
    return refuse(step, "value is NaN or Infinity");
  }
  auto hash = open(step, step.arg(0), Type::kHash);
  if (!hash) {
    return;
  }
  const auto old = hash->find(step.arg(1));
  const auto number = old ? parse_float(old->value) : std::optional<long double>(0);
  if (!number) {
    return refuse(step, "hash value is not a float");
  }
  const auto sum = *number + *delta;
  if (std::isnan(sum) || std::isinf(sum)) {
    return refuse(step, ErrorCode::kNanOrInfinity);
  }
  const auto text = format_float(sum);
  hash->set_field(step.arg(1), old, text);
  if (keep(step, *hash)) {
    step.reply.bulk(text);
  }
}

void hget(const CallStep& step) {
  if (const auto hash = elements_of(step, step.arg(0), Type::kHash)) {
    const auto found = hash->find(step.arg(1));
    if (!found || reserve_memory(step.table, {.output = found->value.size()})) {
      found ? step.reply.bulk(found->value) : step.reply.nil();
    }
  }
}

void hmget(const CallStep& step) {
  if (const auto hash = elements_of(step, step.arg(0), Type::kHash)) {
    const auto found = find_all(step, *hash);
    std::size_t bytes = 0;
    for (const auto& field : found) {
      work::charge(work::kCompareNs);
      bytes += field ? field->value.size() : 0;
    }
    if (!reserve_memory(step.table, {.output = bytes})) {
      return;
    }
    step.reply.array(step.count() - 1);
    for (std::size_t i = 1; i < step.count(); ++i) {
      work::charge_element(found[i] ? found[i]->value.size() : 0);
      found[i] ? step.reply.bulk(found[i]->value) : step.reply.nil();
    }
  }
}

void hgetall(const CallStep& step) {
  if (const auto hash = elements_of(step, step.arg(0), Type::kHash)) {
    step.reply.map(hash->size());
    for (const auto& element : *hash) {
      step.reply.bulk(element.name);
      step.reply.bulk(element.value);
    }
  }
}

void hkeys(const CallStep& step) { reply_parts(step, true); }
void hvals(const CallStep& step) { reply_parts(step, false); }

void hlen(const CallStep& step) {
  if (const auto hash = elements_of(step, step.arg(0), Type::kHash)) {
    step.reply.integer(static_cast<std::int64_t>(hash->size()));
  }
}

void hexists(const CallStep& step) {
  if (const auto hash = elements_of(step, step.arg(0), Type::kHash)) {
    step.reply.integer(hash->find(step.arg(1)) ? 1 : 0);
  }
}

void hstrlen(const CallStep& step) {
  if (const auto hash = elements_of(step, step.arg(0), Type::kHash)) {
    const auto found = hash->find(step.arg(1));
    step.reply.integer(found ? static_cast<std::int64_t>(found->value.size()) : 0);
  }
}

void hrandfield(const CallStep& step) { draw_elements(step, Type::kHash, "WITHVALUES"); }
void hscan(const CallStep& step) { scan_elements(step, Type::kHash); }

}  // namespace kvorum::kv::calls
