#include "importer/replay/deadlines.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kv/storage/field_ttls.h"

namespace kvorum::app::importer {
namespace {

constexpr std::int64_t kPostponementMs = std::int64_t{1} << 47;
constexpr std::int64_t kUnreachableMs = std::int64_t{1} << 60;  // later deadlines stay as they are

// Sends requests whose failure ends the activation of TTLs.
class Activation {
 public:
  explicit Activation(Target& target) : target_(target) {}

  Result<void> restore_keys(const std::vector<wire::Reply>& keys) {
    std::vector<std::pair<ByteView, std::int64_t>> postponed;
    for (const auto& key : keys) {
      send({"PEXPIRETIME", key.text}, [&](const wire::Reply& reply) {
        if (is_postponed(reply.integer)) {
          postponed.emplace_back(key.text, reply.integer - kPostponementMs);
        }
      });
    }
    return finish().and_then([&] {
      for (const auto& [key, deadline_ms] : postponed) {
        send({"PEXPIREAT", key, std::to_string(deadline_ms)});
      }
      return finish();
    });
  }

  // Each round reads a part of every hash that is not finished.
  Result<void> restore_fields(const std::vector<wire::Reply>& keys) {
    std::vector<HashScan> scans;
    scans.reserve(keys.size());
    for (const auto& key : keys) {
      scans.push_back({key.text});
    }
    Result<void> done;
    while (done && !scans.empty()) {
      const auto round = std::span(scans).last(std::min(scans.size(), kHashesPerRound));
      done = read_fields(round).and_then([&] { return read_deadlines(round); }).and_then([&] {
        return write_deadlines(round);
      });
      std::erase_if(scans, [](const HashScan& scan) { return scan.finished; });
    }
    return done;
  }

 private:
  struct HashScan {
    ByteView key;
    Bytes cursor = "0";
    bool finished = false;
    std::vector<wire::Reply> fields = {};
    std::vector<wire::Reply> deadlines = {};
  };
  static constexpr std::size_t kHashesPerRound = 256;

  static bool is_postponed(std::int64_t deadline_ms) {
    return deadline_ms >= kPostponementMs && deadline_ms < kUnreachableMs + kPostponementMs;
  }

  Result<void> read_fields(std::span<HashScan> scans) {
    for (auto& scan : scans) {
      send({"HSCAN", scan.key, scan.cursor, "COUNT", "1024", "NOVALUES"},
           [&scan](const wire::Reply& page) {
             scan.cursor = page.elements.at(0).text;
             scan.finished = scan.cursor == "0";
             scan.fields = page.elements.at(1).elements;
           });
    }
    return finish();
  }

  Result<void> read_deadlines(std::span<HashScan> scans) {
    for (auto& scan : scans) {
      const auto count = std::to_string(scan.fields.size());
      std::vector<ByteView> request{"HPEXPIRETIME", scan.key, "FIELDS", count};
      for (const auto& field : scan.fields) {
        request.emplace_back(field.text);
      }
      if (!scan.fields.empty()) {
        send(request, [&scan](const wire::Reply& reply) { scan.deadlines = reply.elements; });
      }
    }
    return finish();
  }

  Result<void> write_deadlines(std::span<HashScan> scans) {
    for (const auto& scan : scans) {
      for (std::size_t i = 0; i < scan.fields.size(); ++i) {
        if (const auto deadline = scan.deadlines.at(i).integer; is_postponed(deadline)) {
          send({"HPEXPIREAT", scan.key, std::to_string(deadline - kPostponementMs), "FIELDS", "1",
                scan.fields[i].text});
        }
      }
    }
    return finish();
  }

  void send(const std::vector<ByteView>& request, Target::OnReply on_success = nullptr) {
    target_.send(request, [this, on_success = std::move(on_success)](const wire::Reply& reply) {
      if (reply.is_error()) {
        refusal_ = reply.text;
      } else if (on_success) {
        on_success(reply);
      }
    });
  }

  Result<void> finish() {
    return target_.drain().and_then([this] {
      return refusal_.empty() ? Result<void>()
                              : fail(ErrorCode::kIo, "the target refused a TTL: {}", refusal_);
    });
  }

  Target& target_;
  std::string refusal_;
};

}  // namespace

std::int64_t PostponedDeadlines::postpone(std::uint64_t database, std::int64_t deadline_ms) {
  include(database);
  return deadline_ms < kUnreachableMs ? std::max<std::int64_t>(deadline_ms, 0) + kPostponementMs
                                      : deadline_ms;
}

std::int64_t PostponedDeadlines::postpone_field(std::uint64_t database, std::int64_t deadline_ms) {
  has_fields_ = true;
  return postpone(database, std::min(deadline_ms, kv::kMaxFieldDeadlineMs - kPostponementMs));
}

Result<void> PostponedDeadlines::restore(Target& target, Console& console) {
  Activation activation(target);
  std::uint64_t keys = 0;
  for (const auto database : databases_) {
    target.select(database);
    for (const bool of_fields : {true, false}) {
      for (Bytes cursor; cursor != "0" && (has_fields_ || !of_fields);) {
        const ByteView from = cursor.empty() ? ByteView("0") : cursor;
        const auto page = of_fields ? target.call({"SCAN", from, "COUNT", "4096", "TYPE", "hash"})
                                    : target.call({"SCAN", from, "COUNT", "4096"});
        auto restored = page.and_then([&](const wire::Reply& reply) {
          cursor = reply.elements.at(0).text;
          const auto& found = reply.elements.at(1).elements;
          keys += of_fields ? 0 : found.size();
          return of_fields ? activation.restore_fields(found) : activation.restore_keys(found);
        });
        if (!restored) {
          return restored;
        }
        console.status("Activating TTLs: " + counted(keys, "key"));
      }
    }
  }
  databases_.clear();
  return {};
}

}  // namespace kvorum::app::importer
