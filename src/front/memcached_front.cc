#include "front/memcached_front.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/parse.h"

namespace kvorum::front {
namespace {

using Verb = MemcachedVerb;
using Kind = ScalarReplies::Kind;

// A lifetime above this is a time since 1970.
constexpr std::int64_t kLongestLifetime_s = 30 * 24 * 3600;
constexpr std::uint64_t kUnusedVersion = INT64_MAX;
constexpr ByteView kEnd = "\r\n";
constexpr ByteView kNotNumeric = "CLIENT_ERROR cannot increment or decrement non-numeric value";
// Of a memcached without meta commands: libmemcached does not take our 0.x for a version.
constexpr ByteView kLikeVersion = "1.4.0";

bool is_count(Verb verb) { return verb == Verb::kIncr || verb == Verb::kDecr; }

// What stands for an error of the node, or for a reply that the request cannot have.
Bytes other_reply(const ScalarReplies::Reply& reply) {
  switch (reply.kind) {
    case Kind::kError:
      return "SERVER_ERROR " + Bytes(reply.text);
    case Kind::kMany:
      return "SERVER_ERROR SIBLINGS the key has several concurrent values";
    default:
      return "SERVER_ERROR ERR unexpected reply type";
  }
}

// The number of keys in `main`. INFO keyspace omits an empty database.
ByteView key_count(ByteView info) {
  constexpr ByteView kField = "\ndb0:keys=";
  const auto at = info.find(kField);
  if (at == ByteView::npos) {
    return "0";
  }
  const auto rest = info.substr(at + kField.size());
  return rest.substr(0, rest.find_first_not_of("0123456789"));
}

}  // namespace

MemcachedFront::MemcachedFront(MemcachedOptions options, Bytes& out)
    : options_(std::move(options)),
      out_(out),
      parser_(options_.limits),
      replies_([this](const Reply& reply) { on_reply(reply); },
               [this](const Reply& reply, std::size_t offset, ByteView slice) {
                 put_value(owed_.front(), reply, offset, slice);
               }) {}

Duration MemcachedFront::patience() const {
  return parser_.within_request() ? kPatience : Duration::max();
}

Front::Memory MemcachedFront::memory() const {
  const auto changed =
      change_ ? change_->data.capacity() + change_->old.capacity() + change_->fresh.capacity() : 0;
  // An Owed holds a key or a line of about that size.
  return {parser_.memory_bytes() + changed,
          owed_.size() * (sizeof(Owed) + MemcachedParser::kMaxKeyBytes)};
}

void MemcachedFront::expire() {
  out_ += "CLIENT_ERROR timed out waiting for the rest of the request";
  out_ += kEnd;
}

void MemcachedFront::reject_pipeline(const Error& error) {
  out_.append("SERVER_ERROR ").append(to_string(error)).append(kEnd);
}

Front::Status MemcachedFront::next() {
  if (ending_ || owed_.size() >= kMaxOwed) {
    return Status::kWaits;
  }
  if (change_) {
    return go_on_changing();
  }
  if (keys_left_) {
    return ask_key();
  }
  switch (parser_.next()) {
    case MemcachedParser::Status::kNeedMore:
      return Status::kNeedMore;
    case MemcachedParser::Status::kRequest:
      return begin();
    case MemcachedParser::Status::kRefused:
      return answer(parser_.answer(), parser_.request().silent);
    case MemcachedParser::Status::kFatal:
      break;
  }
  ending_ = true;
  return answer(parser_.answer());
}

Front::Status MemcachedFront::begin() {
  const auto& request = parser_.request();
  const auto silent = request.silent;
  switch (request.verb) {
    case Verb::kGet:
    case Verb::kGets:
    case Verb::kGat:
    case Verb::kGats:
      return ask_key();
    case Verb::kSet:
    case Verb::kAdd:
    case Verb::kReplace:
      return store();
    case Verb::kAppend:
    case Verb::kPrepend:
    case Verb::kIncr:
    case Verb::kDecr:
    case Verb::kCas:
      return change();
    case Verb::kDelete:
      return ask({"DEL", request.keys[0]}, {Owed::Kind::kDelete, silent, false, false, {}});
    case Verb::kTouch: {
      const auto status =
          ask({"GETEX", request.keys[0]}, {Owed::Kind::kTouch, silent, false, false, {}});
      add_lifetime(request.lifetime_s, "PERSIST");
      return status;
    }
    case Verb::kFlushAll:
      return flush_all();
    case Verb::kStats:
      // Unlike DBSIZE, this does not wait for a partition that is down.
      return ask({"INFO", "keyspace"}, {Owed::Kind::kStats, false, false, false, {}});
    case Verb::kStatsReset:
      return answer("RESET");  // `stats` reports no counters
    case Verb::kNoOp:
      return answer("MN");
    case Verb::kVersion:
      return answer("VERSION " + Bytes(kLikeVersion));
    case Verb::kVerbosity:
      return answer("OK", silent);  // the log has one level for all
    case Verb::kQuit:
      ending_ = true;
      return Status::kAnswered;
  }
  return Status::kFatal;
}

Front::Status MemcachedFront::ask(std::initializer_list<ByteView> args, Owed owed) {
  args_.assign(args);
  owed_.push_back(std::move(owed));
  return Status::kRequest;
}

Front::Status MemcachedFront::answer(ByteView line, bool silent) {
  if (silent) {
    return Status::kAnswered;
  }
  Bytes text(line);
  text += kEnd;
  if (owed_.empty()) {
    out_ += text;
  } else {
    owed_.push_back({Owed::Kind::kText, false, false, false, std::move(text)});
  }
  return Status::kAnswered;
}

// Each key is a request of its own: they may lie in different partitions, and memcached does not
// promise the values of one moment.
Front::Status MemcachedFront::ask_key() {
  const auto& request = parser_.request();
  const auto key = request.keys[next_key_];
  const bool touches = request.verb == Verb::kGat || request.verb == Verb::kGats;
  const bool unique = request.verb == Verb::kGets || request.verb == Verb::kGats;
  // A write tells no flags, nor the version that the row has then, so a GET behind it answers.
  const bool before = touches && !std::exchange(touched_, !touched_);
  const bool last = next_key_ + 1 == request.keys.size();
  if (!before) {
    next_key_ = last ? 0 : next_key_ + 1;
  }
  keys_left_ = before || !last;
  Owed owed{before ? Owed::Kind::kBeforeGet : Owed::Kind::kGet, false, last, unique, Bytes(key)};
  if (before) {
    const auto seconds = request.lifetime_s;
    deletes_ = seconds < 0 || (seconds > kLongestLifetime_s && seconds <= options_.unix_time_s());
  }
  if (touches && deletes_) {
    // GETEX deletes the key, so the flags are read first. The value comes from GETEX, so that only
    // one of several clients receives it.
    owed.kind = before ? Owed::Kind::kFlags : Owed::Kind::kExpiring;
    if (before) {
      return ask({"KV.RECEIPT", "KV.AT", "quorum", "GET", key}, std::move(owed));
    }
  } else if (!before) {
    return ask({"KV.RECEIPT", "GET", key}, std::move(owed));
  }
  ask({"GETEX", key}, std::move(owed));
  add_lifetime(request.lifetime_s, "PERSIST");
  return Status::kRequest;
}

Front::Status MemcachedFront::change() {
  const auto& request = parser_.request();
  const bool cas = request.verb == Verb::kCas;
  change_ = Change{request.verb,
                   request.silent,
                   Bytes(request.keys[0]),
                   cas ? Bytes() : Bytes(request.data),
                   cas ? request.unique : request.delta,
                   request.lifetime_s,
                   Bytes(request.flags),
                   cas       ? Change::Stage::kSwap
                   : merges_ ? first_read()
                             : Change::Stage::kProbe,
                   0,
                   {},
                   cas ? Bytes(request.data) : Bytes()};
  return go_on_changing();
}

Front::Status MemcachedFront::store() {
  const auto& request = parser_.request();
  ask({"SET", request.keys[0], request.data},
      {Owed::Kind::kStore, request.silent, false, false, {}});
  add_flags(request.flags);
  if (request.verb != Verb::kSet) {
    args_.push_back(request.verb == Verb::kAdd ? "NX" : "XX");
  }
  add_lifetime(request.lifetime_s, {});
  return Status::kRequest;
}

Front::Status MemcachedFront::flush_all() {
  const auto& request = parser_.request();
  if (request.lifetime_s != 0) {
    return answer("SERVER_ERROR flush_all with a delay is not supported", request.silent);
  }
  return ask({"FLUSHDB"}, {Owed::Kind::kFlush, request.silent, false, false, {}});
}

void MemcachedFront::add_flags(ByteView flags) {
  if (!flags.empty()) {
    args_.insert(args_.end(), {"TAG", flags});
  }
}

// `for_ever` is the word for lifetime 0, if it takes one. Negative: gone at once, as what a moment
// long ago ended is.
void MemcachedFront::add_lifetime(std::int64_t seconds, ByteView for_ever) {
  if (seconds == 0) {
    if (!for_ever.empty()) {
      args_.push_back(for_ever);
    }
    return;
  }
  args_.push_back(seconds < 0 ? "PXAT" : seconds <= kLongestLifetime_s ? "EX" : "EXAT");
  lifetime_ = std::to_string(std::max<std::int64_t>(seconds, 1));
  args_.push_back(lifetime_);
}

// With conflict=merge, the compare-and-set may be local too, and would accept a stale guess.
MemcachedFront::Change::Stage MemcachedFront::first_read() const {
  return merges_.value_or(true) ? Change::Stage::kRead : Change::Stage::kGuess;
}

bool MemcachedFront::adds() const { return is_count(change_->verb) && merges_.value_or(false); }

// The reads after a guess may decide the answer, so no policy may make them stale.
Front::Status MemcachedFront::go_on_changing() {
  const Owed owed{Owed::Kind::kChange, false, false, false, {}};
  switch (change_->stage) {
    case Change::Stage::kProbe:
      change_->stage = Change::Stage::kProbing;
      return ask({"KV.RECEIPT", "KV.AT", "eventual", "EXISTS", change_->key}, owed);
    case Change::Stage::kGuess:
      change_->stage = Change::Stage::kGuessing;
      return ask({"KV.AT", "eventual", "GET", change_->key}, owed);
    case Change::Stage::kRead:
      change_->stage = Change::Stage::kReading;
      return adds() ? ask({"GET", change_->key}, owed)
                    : ask({"KV.AT", "quorum", "GET", change_->key}, owed);
    case Change::Stage::kAdd:
      change_->stage = Change::Stage::kAdding;
      return ask({change_->verb == Verb::kIncr ? "INCRBY" : "DECRBY", change_->key, change_->fresh},
                 owed);
    case Change::Stage::kLook:
      change_->stage = Change::Stage::kLooking;
      return ask({"KV.AT", "quorum", "EXISTS", change_->key}, owed);
    case Change::Stage::kSwap:
      break;
    default:
      return Status::kWaits;
  }
  change_->stage = Change::Stage::kSwapping;
  if (change_->verb != Verb::kCas) {
    return ask({"KV.CAS", change_->key, change_->old, change_->fresh, "KEEPTTL"}, owed);
  }
  // A cas with 0 matches nothing, but KV.IF 0 would create the key. A leaderless keyspace, where
  // gets reports 0, still refuses the request; EXISTS would make its clients retry forever.
  version_ = std::to_string(change_->delta == 0 ? kUnusedVersion : change_->delta);
  ask({"KV.IF", version_, "SET", change_->key, change_->fresh}, owed);
  add_flags(change_->flags);
  add_lifetime(change_->lifetime_s, {});
  return Status::kRequest;
}

void MemcachedFront::on_reply(const Reply& reply) {
  CHECK(!owed_.empty(), "a reply that nobody asked for");
  const auto owed = std::move(owed_.front());
  owed_.pop_front();
  if (owed.kind == Owed::Kind::kChange) {
    on_change(reply);
  } else if (owed.kind == Owed::Kind::kGet || owed.kind == Owed::Kind::kBeforeGet ||
             owed.kind == Owed::Kind::kFlags || owed.kind == Owed::Kind::kExpiring) {
    on_value(owed, reply);
  } else if (!owed.silent) {
    out_ += line_for(owed, reply);
    out_ += kEnd;
  }
  while (!owed_.empty() && owed_.front().kind == Owed::Kind::kText) {
    out_ += owed_.front().text;
    owed_.pop_front();
  }
}

void MemcachedFront::put_value(const Owed& owed, const Reply& reply, std::size_t offset,
                               ByteView slice) {
  if (get_failed_ || owed.kind == Owed::Kind::kFlags) {
    return;
  }
  if (offset == 0) {
    const auto& receipt = owed.kind == Owed::Kind::kExpiring ? flags_ : reply;
    fmt::format_to(std::back_inserter(out_), "VALUE {} {} {}", owed.text, receipt.tag,
                   reply.text.size());
    if (owed.unique) {
      fmt::format_to(std::back_inserter(out_), " {}", receipt.version);
    }
    out_ += kEnd;
  }
  out_ += slice;
  if (offset + slice.size() == reply.text.size()) {
    out_ += kEnd;
  }
}

// An error is the end of the whole answer: clients expect no END behind it.
void MemcachedFront::on_value(const Owed& owed, const Reply& reply) {
  const bool answers = owed.kind == Owed::Kind::kGet || owed.kind == Owed::Kind::kExpiring;
  if (owed.kind == Owed::Kind::kFlags) {
    flags_.tag = reply.tag;
    flags_.version = reply.version;
  }
  if (!get_failed_ && reply.kind != Kind::kBulk && reply.kind != Kind::kNil) {
    get_failed_ = true;
    // The GETEX behind a read of the flags runs in any case.
    out_ += owed.kind == Owed::Kind::kFlags && reply.kind == Kind::kError
                ? "SERVER_ERROR UNKNOWN the key may have been deleted: " + Bytes(reply.text)
                : other_reply(reply);
    out_ += kEnd;
  } else if (answers && reply.kind == Kind::kBulk) {
    put_value(owed, reply, 0, reply.text);
  }
  if (answers && owed.last && !std::exchange(get_failed_, false)) {
    out_ += "END\r\n";
  }
}

// Without the line's end.
Bytes MemcachedFront::line_for(const Owed& owed, const Reply& reply) const {
  const auto is = [&](Owed::Kind asked, Kind got) {
    return owed.kind == asked && reply.kind == got;
  };
  if (is(Owed::Kind::kStore, Kind::kStatus)) {
    return "STORED";
  }
  if (is(Owed::Kind::kStore, Kind::kNil)) {
    return "NOT_STORED";
  }
  if (is(Owed::Kind::kDelete, Kind::kInteger)) {
    return reply.number > 0 ? "DELETED" : "NOT_FOUND";
  }
  if (is(Owed::Kind::kTouch, Kind::kBulk)) {
    return "TOUCHED";
  }
  if (is(Owed::Kind::kTouch, Kind::kNil)) {
    return "NOT_FOUND";
  }
  if (is(Owed::Kind::kFlush, Kind::kStatus)) {
    return "OK";
  }
  // INFO is in @dangerous, which the default user often lacks.
  const bool denied = is(Owed::Kind::kStats, Kind::kError) && reply.text.starts_with("NOPERM");
  if (denied || is(Owed::Kind::kStats, Kind::kBulk)) {
    const auto items = denied ? "" : fmt::format("STAT curr_items {}\r\n", key_count(reply.text));
    return fmt::format(
        "STAT version {}\r\nSTAT kvorum_version {}\r\n{}STAT item_size_max {}\r\nEND", kLikeVersion,
        options_.version, items, options_.limits.value_bytes);
  }
  return other_reply(reply);
}

void MemcachedFront::on_change(const Reply& reply) {
  auto& change = *change_;
  if (change.stage == Change::Stage::kProbing) {
    if (reply.kind == Kind::kInteger) {
      merges_ = reply.merges;
    }
    change.stage = first_read();
    return;
  }
  if (change.stage == Change::Stage::kGuessing) {
    const bool swaps = reply.kind == Kind::kBulk && !change_value(reply.text);
    change.stage = swaps ? Change::Stage::kSwap : Change::Stage::kRead;
    return;
  }
  if (change.stage == Change::Stage::kReading) {
    if (reply.kind == Kind::kNil) {
      return end_change(is_count(change.verb) ? "NOT_FOUND" : "NOT_STORED");
    }
    if (reply.kind != Kind::kBulk) {
      return end_change(other_reply(reply));
    }
    if (adds()) {
      return choose_increment(reply.text);
    }
    change.stage = Change::Stage::kSwap;
    const auto refusal = change_value(reply.text);
    return refusal ? end_change(*refusal) : void();
  }
  if (change.verb == Verb::kCas) {
    return on_cas(reply);
  }
  if (reply.kind != Kind::kInteger) {
    return end_change(other_reply(reply));
  }
  if (change.stage == Change::Stage::kAdding) {
    return end_change(std::to_string(std::max<std::int64_t>(reply.number, 0)));
  }
  if (reply.number == 1) {
    return end_change(is_count(change.verb) ? ByteView(change.fresh) : "STORED");
  }
  if (++change.tries == kMaxTries) {
    return end_change("SERVER_ERROR BUSY other clients keep changing the value; nothing was done");
  }
  change.stage = Change::Stage::kRead;
}

// Where it fails, what is there a moment later decides the word: a version never comes again, so it
// would fail then, too.
void MemcachedFront::on_cas(const Reply& reply) {
  auto& change = *change_;
  if (change.stage == Change::Stage::kLooking && reply.kind == Kind::kInteger) {
    end_change(reply.number > 0 ? "EXISTS" : "NOT_FOUND");
  } else if (change.stage == Change::Stage::kSwapping && reply.kind == Kind::kNil) {
    change.stage = Change::Stage::kLook;
  } else if (change.stage == Change::Stage::kSwapping && reply.kind == Kind::kStatus) {
    end_change("STORED");
  } else {
    end_change(other_reply(reply));
  }
}

std::optional<ByteView> MemcachedFront::change_value(ByteView value) {
  auto& change = *change_;
  change.old = value;
  switch (change.verb) {
    case Verb::kAppend:
      change.fresh = change.old + change.data;
      break;
    case Verb::kPrepend:
      change.fresh = change.data + change.old;
      break;
    default: {
      const auto number = parse_number<std::uint64_t>(value);
      if (!number) {
        return kNotNumeric;
      }
      // As memcached has it: up with wrap-around, down to no less than 0.
      change.fresh =
          std::to_string(change.verb == Verb::kIncr ? *number + change.delta
                                                    : *number - std::min(*number, change.delta));
    }
  }
  if (change.fresh.size() > options_.limits.value_bytes ||
      change.old.size() + change.fresh.size() > options_.request_bytes) {
    return "SERVER_ERROR object too large for cache";
  }
  return std::nullopt;
}

// A decr stops at 0, but concurrent ones can take the sum below that.
void MemcachedFront::choose_increment(ByteView value) {
  const auto number = parse_number<std::int64_t>(value);
  if (!number) {
    return end_change(kNotNumeric);
  }
  auto& change = *change_;
  const auto room = static_cast<std::uint64_t>(std::max<std::int64_t>(*number, 0));
  change.fresh =
      std::to_string(change.verb == Verb::kIncr ? change.delta : std::min(room, change.delta));
  change.stage = Change::Stage::kAdd;
}

void MemcachedFront::end_change(ByteView line) {
  if (!change_->silent) {
    out_ += line;
    out_ += kEnd;
  }
  change_.reset();
}

}  // namespace kvorum::front
