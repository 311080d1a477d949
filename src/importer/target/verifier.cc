#include "importer/target/verifier.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/checksum.h"
#include "base/shown_text.h"
#include "importer/target/long_string.h"
#include "kv/base/number.h"
#include "kv/commands/strings/hll.h"

namespace kvorum::app::importer {
namespace {

// A key this close to its deadline may or may not exist in the target.
constexpr std::int64_t kExpiryMarginMs = 1000;
constexpr const char* kOtherValue = "the value differs";

template <class... Texts>
std::array<ByteView, sizeof...(Texts)> words(const Texts&... texts) {
  return {ByteView(texts)...};
}

// The strings that a reply should consist of, in order. Only their checksum waits for the reply.
class Expected {
 public:
  void add(ByteView text) { put_bytes(bytes_, text); }
  bool empty() const { return bytes_.empty(); }
  bool is_full() const { return bytes_.size() >= Batch::kMaxBytes; }

  // The notation of scores depends on the cluster version, so they are converted to one.
  auto take(bool has_scores = false) {
    return [sum = checksum(std::exchange(bytes_, {})), has_scores](const wire::Reply& reply) {
      Expected found;
      found.add(reply, has_scores);
      return checksum(found.bytes_) == sum;
    };
  }

 private:
  void add(const wire::Reply& reply, bool has_scores) {
    if (const auto score = has_scores ? kv::parse_double(reply.text) : std::nullopt) {
      add(kv::format_shortest(*score));
    } else if (reply.type == wire::Reply::Type::kBulk) {
      add(reply.text);
    } else if (reply.type == wire::Reply::Type::kInteger) {
      add(std::to_string(reply.integer));
    }
    for (const auto& element : reply.elements) {
      add(element, has_scores);
    }
  }

  Bytes bytes_;
};

auto is_count(std::uint64_t count) {
  return [count](const wire::Reply& reply) {
    return !reply.is_error() && static_cast<std::uint64_t>(reply.integer) == count;
  };
}

// The commands that count a collection's elements, and that read some of them.
std::pair<ByteView, ByteView> commands_to_read(rdb::Kind kind) {
  switch (kind) {
    case rdb::Kind::kList:
      return {"LLEN", "LRANGE"};
    case rdb::Kind::kSet:
      return {"SCARD", "SMISMEMBER"};
    case rdb::Kind::kZset:
      return {"ZCARD", "ZMSCORE"};
    default:
      return {"HLEN", "HMGET"};
  }
}

}  // namespace

Result<void> Verifier::verify(const Dataset& dataset, const Scope& scope,
                              const ExistingKeys& skipped) {
  options_ = dataset.read_options(console_, "Verifying");
  std::vector<Bytes> codes;
  const rdb::FileVisitor visitor{
      .on_key =
          [&](const rdb::Key& key) {
            return skipped.contains(key) ? Result<void>() : check_key(key);
          },
      .on_library = [&codes](ByteView code) { codes.emplace_back(code); }};
  const auto on_omission = [this](const std::string& what, const std::string& reason) {
    report(fmt::format("{}: {}", what, reason));
  };
  return count_keys(scope)
      .and_then([&] { return dataset.read(options_, visitor, on_omission); })
      .and_then([&] {
        check_libraries(codes);
        return target_.drain();
      })
      .and_then([this] { return discount_feeds(); })
      .transform([this] {
        for (const auto& [database, surplus] : surplus_) {
          if (surplus > 0) {
            report(fmt::format("database {}: the target has {} more than the source", database,
                               counted(static_cast<std::uint64_t>(surplus), "key")));
          }
        }
      });
}

Result<void> Verifier::count_keys(const Scope& scope) {
  counted_at_ms_ = target_.now_ms();
  for (const auto database : scope.databases) {
    target_.select(database);
    const auto size = target_.count_keys();
    if (!size) {
      return std::unexpected(size.error());
    }
    surplus_[database] = static_cast<std::int64_t>(*size);
  }
  return {};
}

Result<void> Verifier::discount_feeds() {
  for (auto& [database, surplus] : surplus_) {
    if (surplus > 0 && !info_.merging.contains(database) && !on_difference_) {
      target_.select(database);
      const auto feeds = target_.call({"KV.FEED", "INFO"});
      if (!feeds) {
        return std::unexpected(feeds.error());
      }
      surplus -= std::ssize(feeds->elements);
    }
  }
  return {};
}

void Verifier::report(const std::string& difference) {
  if (++differences_ <= kMaxListed && !on_difference_) {
    console_.print("difference: " + difference);
  }
}

void Verifier::check_libraries(const std::vector<Bytes>& codes) {
  if (codes.empty()) {
    return;
  }
  target_.select_for_functions();
  target_.send({"FUNCTION", "LIST", "WITHCODE"}, [this, &codes](const wire::Reply& reply) {
    for (const auto& code : codes) {
      if (std::ranges::none_of(reply.elements, [&code](const wire::Reply& library) {
            return field_of(library, "library_code").text == code;
          })) {
        report(fmt::format("the library {} is missing or has other code",
                           shown(ByteView(code).substr(0, code.find('\n')))));
      }
    }
  });
}

void Verifier::expect(const rdb::Key& key, Arguments request, const char* problem,
                      Matches matches) {
  target_.read(request, [this, problem, matches = std::move(matches), number = current_,
                         database = key.database, name = Bytes(key.name),
                         deadline = key.deadline_ms](const wire::Reply& reply) {
    if (matches(reply)) {
      return;
    }
    if (on_difference_) {
      on_difference_(database, name);
    } else if (!(deadline && *deadline <= target_.now_ms() + kExpiryMarginMs) &&
               std::exchange(last_reported_, number) != number) {
      report(fmt::format("{}: {}", key_text(database, name), problem));
    }
  });
}

Result<void> Verifier::check_key(const rdb::Key& key) {
  const auto kind = key.info.kind;
  const bool is_empty =
      key.info.elements == 0 && kind != rdb::Kind::kStream && kind != rdb::Kind::kForeign;
  const bool is_absent =
      is_empty || (key.deadline_ms && *key.deadline_ms < counted_at_ms_ - kExpiryMarginMs);
  const auto obstacle = info_.obstacle(key);
  if (on_difference_ && (is_absent || !obstacle.empty() || !key.info.unsupported.empty())) {
    on_difference_(key.database, key.name);
    return {};
  }
  if (is_absent) {
    return {};
  }
  ++current_;
  if (!obstacle.empty()) {
    report(fmt::format("{}: {}", key_text(key.database, key.name), obstacle));
    return {};
  }
  if (!key.info.unsupported.empty()) {
    report(fmt::format("{}: the target lacks {}", key_text(key.database, key.name),
                       key.info.unsupported));
  }
  --surplus_[key.database];
  target_.select(key.database);
  target_.begin_key(key.name, key.info.bytes);
  if (key.info.has_field_ttls) {
    return check_hash_with_ttls(key).and_then([this] { return target_.status(); });
  }
  check_deadline(key);
  auto checked = kind == rdb::Kind::kString   ? check_string(key)
                 : kind == rdb::Kind::kStream ? check_stream(key)
                                              : check_collection(key);
  return checked.and_then([this] { return target_.status(); });
}

void Verifier::check_deadline(const rdb::Key& key) {
  expect(key, words("PEXPIRETIME", key.name), "it is missing, or its TTL differs",
         [exact = exact_deadlines_, deadline = key.deadline_ms](const wire::Reply& reply) {
           return deadline && !exact ? reply.integer > 0 : reply.integer == deadline.value_or(-1);
         });
}

// The same HyperLogLog can be different strings: kvorum makes a sparse one dense when it changes.
Result<void> Verifier::check_string(const rdb::Key& key) {
  const auto check = [&](const rdb::Item& item) {
    if (item.name.size() > info_.max_value_bytes) {
      return check_long_string(key, item.name);
    }
    Expected expected;
    expected.add(item.name);
    const bool is_sketch = item.name.starts_with(kv::kSketchMagic) && !expected.is_full();
    expect(key, words("GET", key.name), kOtherValue,
           [same = expected.take(), sketch = Bytes(is_sketch ? item.name : "")](const auto& reply) {
             return same(reply) || kv::is_same_sketch(sketch, reply.text);
           });
  };
  return rdb::read_value(key.value, options_, {.on_item = check}).transform([](const auto&) {});
}

void Verifier::check_long_string(const rdb::Key& key, ByteView value) {
  expect(key, words("STRLEN", key.name), kOtherValue, is_count(value.size()));
  for (std::size_t begin = 0; begin < value.size(); begin += kStringPieceBytes) {
    Expected expected;
    expected.add(value.substr(begin, kStringPieceBytes));
    expect(key,
           words("GETRANGE", key.name, std::to_string(begin),
                 std::to_string(begin + kStringPieceBytes - 1)),
           kOtherValue, expected.take());
  }
}

Result<void> Verifier::check_collection(const rdb::Key& key) {
  const auto kind = key.info.kind;
  const auto commands = commands_to_read(kind);
  expect(key, words(commands.first, key.name), "the type or the number of elements differs",
         is_count(key.info.elements));
  Batch names;
  Expected expected;
  std::uint64_t first = 0;
  std::uint64_t end = 0;
  const auto flush = [&] {
    if (kind == rdb::Kind::kList) {
      names.add(std::to_string(std::exchange(first, end)));
      names.add(std::to_string(end - 1));
    }
    expect(key, names.after({commands.second, key.name}), kOtherValue,
           expected.take(kind == rdb::Kind::kZset));
    names.clear();
  };
  const auto add = [&](const rdb::Item& item) {
    ++end;
    kind == rdb::Kind::kList ? expected.add(item.name) : names.add(item.name);
    if (kind == rdb::Kind::kZset) {
      expected.add(kv::format_shortest(item.score));
    } else if (kind != rdb::Kind::kList) {
      expected.add(kind == rdb::Kind::kSet ? "1" : item.value);
    }
    if (names.is_full() || expected.is_full() || end == key.info.elements) {
      flush();
    }
  };
  return rdb::read_value(key.value, options_, {.on_item = add}).transform([](const auto&) {});
}

// Fields expire while they are compared, so each one is read on its own.
Result<void> Verifier::check_hash_with_ttls(const rdb::Key& key) {
  auto lasting = key;  // has the deadline of what is being compared
  std::int64_t last_deadline_ms = 0;
  std::uint64_t unexpired = 0;
  const auto check = [&](const rdb::Item& item) {
    const auto deadline = item.deadline_ms != 0 ? item.deadline_ms : INT64_MAX;
    last_deadline_ms = std::max(last_deadline_ms, deadline);
    unexpired += deadline >= counted_at_ms_ - kExpiryMarginMs ? 1 : 0;
    lasting.deadline_ms = std::min(deadline, key.deadline_ms.value_or(INT64_MAX));
    Expected value;
    value.add(item.value);
    expect(lasting, words("HGET", key.name, item.name), kOtherValue, value.take());
    expect(lasting, words("HPEXPIRETIME", key.name, "FIELDS", "1", item.name),
           "the TTL of a field differs", [ms = item.deadline_ms](const wire::Reply& reply) {
             return reply.elements.size() == 1 && reply.elements[0].integer == (ms != 0 ? ms : -1);
           });
  };
  return rdb::read_value(key.value, options_, {.on_item = check}).transform([&](const auto&) {
    surplus_[key.database] += unexpired == 0 ? 1 : 0;
    expect(key, words("HLEN", key.name), "the target has more fields",
           [unexpired](const wire::Reply& reply) {
             return static_cast<std::uint64_t>(reply.integer) <= unexpired;
           });
    lasting.deadline_ms = std::min(last_deadline_ms, key.deadline_ms.value_or(INT64_MAX));
    expect(lasting, words("PEXPIRETIME", key.name), "its TTL differs",
           [deadline = key.deadline_ms](const wire::Reply& reply) {
             return reply.integer == deadline.value_or(-1);
           });
  });
}

Result<void> Verifier::check_stream(const rdb::Key& key) {
  const auto& state = key.info.stream;
  expect(key, words("XINFO", "STREAM", key.name),
         "the type, the length, the last ID or the number of groups differs",
         [length = key.info.elements, last = id_text(state.last_id),
          groups = state.groups.size()](const wire::Reply& reply) {
           return is_count(length)(field_of(reply, "length")) &&
                  is_count(groups)(field_of(reply, "groups")) &&
                  field_of(reply, "last-generated-id").text == last;
         });
  check_groups(key);
  Expected expected;
  std::string first;
  auto left = key.info.elements;
  const auto add = [&](rdb::EntryId id, Arguments fields) {
    const auto text = id_text(id);
    first = expected.empty() ? text : first;
    expected.add(text);
    for (const auto field : fields) {
      expected.add(field);
    }
    if (--left == 0 || expected.is_full()) {
      expect(key, words("XRANGE", key.name, first, text), kOtherValue, expected.take());
    }
  };
  return rdb::read_value(key.value, options_, {.on_entry = add}).transform([](const auto&) {});
}

// Times and delivery counts are left out, because Redis does not replicate all their changes.
void Verifier::check_groups(const rdb::Key& key) {
  for (const auto& group : key.info.stream.groups) {
    std::uint64_t total = 0;
    for (const auto& consumer : group.consumers) {
      total += consumer.pending.size();
      // No name selects the entries that XNACK has released, so each is read on its own.
      const bool has_name = !consumer.name.empty();
      for (std::span rest(consumer.pending); !rest.empty();) {
        const auto part = rest.first(std::min(rest.size(), has_name ? Batch::kMaxStrings : 1));
        rest = rest.subspan(part.size());
        Bytes ids;
        for (const auto& pending : part) {
          ids += id_text(pending.id) + ' ' + consumer.name + ' ';
        }
        const auto first = id_text(part.front().id);
        const auto last = id_text(part.back().id);
        const auto count = std::to_string(part.size());
        const auto request =
            words("XPENDING", key.name, group.name, first, last, count, consumer.name);
        expect(key, Arguments(request).first(request.size() - (has_name ? 0 : 1)),
               "the pending entries differ", [sum = checksum(ids)](const wire::Reply& reply) {
                 Bytes found;
                 for (const auto& pending : reply.elements) {
                   found += pending.elements.at(0).text + ' ' + pending.elements.at(1).text + ' ';
                 }
                 return checksum(found) == sum;
               });
      }
    }
    expect(key, words("XINFO", "GROUPS", key.name), "a consumer group differs",
           [name = group.name, last = id_text(group.last_delivered), total](const auto& reply) {
             return std::ranges::any_of(reply.elements, [&](const wire::Reply& found) {
               return field_of(found, "name").text == name &&
                      field_of(found, "last-delivered-id").text == last &&
                      is_count(total)(field_of(found, "pending"));
             });
           });
  }
}

}  // namespace kvorum::app::importer
