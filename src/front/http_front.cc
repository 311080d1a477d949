#include "front/http_front.h"

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/check.h"

namespace kvorum::front {
namespace {

constexpr ByteView kForeignHost =
    "without a password, this node answers only to IP addresses, localhost and its own names: "
    "set a password, or add http://NAME to http_origins";

// The probe port has no TLS, so it must not be a way to try passwords.
Result<std::optional<Login>> login_of(const HttpRequest& request, const HttpOptions& options) {
  if (options.probes_only) {
    return std::optional<Login>();
  }
  return parse_login(request.field(Field::kAuthorization));
}

bool has_session(const Ask& ask) {
  return !ask.session.empty() || same_word(ask.level, "session") || same_word(ask.level, "causal");
}

}  // namespace

HttpFront::HttpFront(const HttpOptions& options, Bytes& out)
    : options_(options), out_(out), parser_(options.limits) {}

void HttpFront::feed(ByteView bytes) {
  if (!ended_) {
    buffer_.feed(bytes);
  }
}

void HttpFront::keep() {
  buffer_.keep();
  Words().swap(words_);
}

Duration HttpFront::patience() const {
  return !within_request()       ? options_.idle_patience
         : parser_.within_body() ? options_.body_patience
                                 : options_.head_patience;
}

void HttpFront::expire() {
  if (within_request()) {
    refuse({408, "timed out waiting for the rest of the request"});
  }
  ended_ = true;
}

// A watch gets a response, because HTTP clients do not reconnect by themselves.
void HttpFront::on_closing() {
  if (!watched_prefix()) {
    return;
  }
  ended_ = pending_.front().framing.close = true;
  step(pending_.front(),
       error_response(503, "ERR",
                      "the node ended the wait, for example because it has no leader: repeat the "
                      "request at any node"));
}

// An exchange with several steps is the last one, so it is also the first after its first replies.
std::optional<ByteView> HttpFront::watched_prefix() const {
  return pending_.empty() || !pending_.front().exchange
             ? std::nullopt
             : pending_.front().exchange->watched_prefix();
}

bool HttpFront::continues_read() const {
  if (pending_.empty()) {
    return false;
  }
  const auto& last = pending_.back();
  return last.stage == Stage::kExchange && last.sent > 0 && last.sent < last.commands.size() &&
         last.exchange->batches_reads();
}

bool HttpFront::refuse_above(std::size_t bytes, const Error& error) {
  if (ended_ || !parser_.within_body() || parser_.request().body.size() <= bytes) {
    return false;
  }
  auto login = login_of(parser_.request(), options_);
  if (login && *login && early_.state == EarlyLogin::State::kNone) {
    early_ = {EarlyLogin::State::kDue, std::move(**login), {}};
  } else {
    deny(login ? error : login.error());
  }
  return true;
}

// Only the first exchange has replies of the node.
Front::Memory HttpFront::memory() const {
  return {buffer_.capacity() + parser_.memory_bytes() + request_bytes_,
          replies_.memory_bytes() + (pending_.empty() ? 0 : pending_.front().held)};
}

std::size_t HttpFront::needed_bytes() const {
  const auto needed = ended_ ? 0 : parser_.needed_bytes();
  return needed == 0 ? 0 : buffer_.capacity() + needed + request_bytes_;
}

bool HttpFront::refuse_incomplete(const Error& error) {
  if (parser_.within_body()) {
    deny(error);
  }
  return parser_.within_body();
}

void HttpFront::deny(const Error& error) {
  early_.denial = error;
  parser_.drop_body();
}

void HttpFront::reject_pipeline(const Error& error) { refuse({413, error.detail}); }

// The last exchange has more to ask, but not before the node has answered what it asked; or too
// many wait for the first one.
bool HttpFront::waits() const {
  if (pending_.size() >= kMaxPending) {
    return true;
  }
  return !pending_.empty() && !pending_.back().done &&
         (pending_.back().stage != Stage::kExchange || !pending_.back().exchange->one_step());
}

Front::Status HttpFront::next() {
  if (!pending_.empty() && pending_.back().sent < pending_.back().commands.size()) {
    auto& last = pending_.back();
    words_ = std::move(last.commands[last.sent++]);
    args_.assign(words_.begin(), words_.end());
    for (const auto arg : args_) {  // the body has moved here, and the node charges its copy
      const auto moved = std::min(arg.size(), last.request_bytes);
      last.request_bytes -= moved;
      request_bytes_ -= moved;
    }
    return Status::kRequest;
  }
  if (early_.state == EarlyLogin::State::kDue) {
    early_.state = EarlyLogin::State::kAsked;
    args_ = {"AUTH", early_.login.user, early_.login.password};
    return Status::kRequest;
  }
  if (early_.state == EarlyLogin::State::kAsked || waits()) {
    return Status::kWaits;
  }
  if (ended_) {
    return Status::kNeedMore;
  }
  std::size_t used = 0;
  const auto status = parser_.next(buffer_.rest(), used);
  buffer_.consume(used);
  switch (status) {
    case HttpParser::Status::kRequest:
      return begin_request();
    case HttpParser::Status::kRefused:
      refuse(parser_.refusal());
      return Status::kAnswered;
    case HttpParser::Status::kNeedMore:
      break;
  }
  return tell_to_go_on() ? Status::kAnswered : Status::kNeedMore;
}

// Not before all responses that are on their way: it would come between two of them.
bool HttpFront::tell_to_go_on() {
  if (ended_ || !pending_.empty() || !parser_.take_continue()) {
    return false;
  }
  out_.append("HTTP/1.1 100 Continue\r\n\r\n");
  return true;
}

Front::Status HttpFront::begin_request() {
  auto request = std::move(parser_.request());  // an idle connection keeps none of it
  auto& pending = pending_.emplace_back();
  pending.framing = {request.method == Method::kHead, !request.keep_alive, request.http10};
  pending.request_bytes = sizeof(pending) + request.memory_bytes();
  request_bytes_ += pending.request_bytes;
  ended_ = !request.keep_alive;
  auto login = login_of(request, options_);
  if (auto denial = std::exchange(early_, {}).denial) {
    login = std::unexpected(std::move(*denial));
  }
  pending.checks_host =
      login && (!*login || (*login)->user == "default") && has_foreign_host(request, options_);
  auto routed = route(request, options_);
  pending.origin = std::move(routed.origin);
  if (auto* exchange = std::get_if<std::unique_ptr<Exchange>>(&routed.to)) {
    pending.exchange = std::move(*exchange);
  } else {
    pending.response = std::move(std::get<HttpResponse>(routed.to));
  }
  if (login) {
    pending.login = std::move(*login);
    log_in(pending);
  } else {
    step(pending, error_response(login.error()));
  }
  if (pending_.empty() || pending_.back().done) {
    return Status::kAnswered;
  }
  return next();
}

// Bytes that are no request: their refusal is the connection's last response.
void HttpFront::refuse(const HttpRefusal& refusal) {
  ended_ = true;
  buffer_.clear();
  auto& pending = pending_.emplace_back();
  pending.framing.close = true;
  step(pending, error_response(refusal.status, "ERR", refusal.why));
}

// Each request is its own user's, and RESET undoes the login and keyspace of the last one.
//
// Only the node knows whether `default` needs a password. If it needs none, PING works without a
// login, and AUTH without a user's name fails. AUTH with the name would accept any password.
void HttpFront::log_in(Pending& pending) {
  const auto& login = pending.login;
  const bool is_logged_in = login == login_ && !is_outdated_;
  if (pending.checks_host ? is_logged_in && password_proven_ : is_logged_in || !pending.exchange) {
    return select(pending);
  }
  std::vector<Words> commands{Words{"RESET"}};
  if (pending.checks_host) {
    commands.push_back(login ? Words{"AUTH", login->password} : Words{"PING"});
  } else if (login) {
    commands.push_back({"AUTH", login->user, login->password});
  }
  is_outdated_ = false;
  pending.stage = Stage::kLogin;
  step(pending, std::move(commands));
}

void HttpFront::on_login(Pending& pending, std::span<const ReplyTree::Taken> answers) {
  const auto* error = first_error(answers);
  is_outdated_ = is_outdated_ || answers.front().error.has_value();
  keyspace_ = "main";
  login_ = error == nullptr ? pending.login : std::nullopt;
  password_proven_ = pending.checks_host && login_.has_value();
  const auto is = [error](ErrorCode code) { return error != nullptr && error->code == code; };
  const bool is_open =
      pending.login ? is(ErrorCode::kGeneric) : error == nullptr || is(ErrorCode::kNoPerm);
  if (pending.checks_host && is_open) {
    return step(pending, error_response(421, "HOST", kForeignHost));
  }
  if (error != nullptr && (pending.login || !is(ErrorCode::kNoAuth))) {
    return step(pending, error_response(*error));
  }
  select(pending);
}

void HttpFront::select(Pending& pending) {
  if (!pending.exchange) {
    return step(pending, std::move(pending.response));
  }
  if (!pending.exchange->uses_keyspace()) {
    return begin_exchange(pending);
  }
  const auto& keyspace = pending.exchange->ask().keyspace;
  if (keyspace == keyspace_) {
    return set_session(pending);
  }
  pending.stage = Stage::kSelect;
  step(pending, std::vector<Words>{{"SELECT", keyspace}});
}

// A request's position is its own, whatever came on this connection before.
void HttpFront::set_session(Pending& pending) {
  const auto& ask = pending.exchange->ask();
  if (!positioned_ && !has_session(ask)) {
    return begin_exchange(pending);
  }
  Words command{"KV.SESSION", "NEW"};
  if (!ask.session.empty()) {
    command.push_back(ask.session);
  }
  pending.stage = Stage::kSession;
  step(pending, std::vector<Words>{std::move(command)});
}

void HttpFront::begin_exchange(Pending& pending) {
  pending.stage = Stage::kExchange;
  step(pending, pending.exchange->begin());
}

void HttpFront::step(Pending& pending, Step step) {
  pending.answers.clear();
  pending.sent = 0;
  if (auto* commands = std::get_if<std::vector<Words>>(&step)) {
    CHECK(!commands->empty());
    pending.held = pending.exchange ? pending.exchange->held() : 0;
    pending.commands = std::move(*commands);
    return;
  }
  pending.commands.clear();
  pending.response = std::move(std::get<HttpResponse>(step));
  pending.done = true;
  // It may wait behind a slow request.
  pending.request_bytes += pending.response.body.size();
  request_bytes_ += pending.response.body.size();
  flush();
}

// A list, however long, takes no more memory than this and one reply until it is told.
void HttpFront::bound(Pending& pending, ReplyTree::Taken& reply) const {
  if (pending.stage != Stage::kExchange || pending.exchange->one_step()) {
    return;
  }
  pending.held += ReplyTree::bytes(reply.reply);
  if (pending.held > options_.list_bytes) {
    reply = {
        {},
        Error{ErrorCode::kGeneric,
              fmt::format("the keys and values exceed {} bytes: request fewer, or only the keys",
                          options_.list_bytes)}};
  }
}

// It stands behind the answer, in the same reply.
void HttpFront::take(const Receipt& receipt, const Marks& marks) {
  CHECK(!pending_.empty() && !pending_.front().done, "a receipt that no exchange waits for");
  positioned_ = positioned_ || !marks.token.empty();
  pending_.front().exchange->take(receipt, marks);
}

void HttpFront::take_report(StatusReply&& reply) {
  CHECK(!pending_.empty() && !pending_.front().done, "a status that no exchange waits for");
  pending_.front().exchange->take_report(std::move(reply));
}

// The node's next reply: it belongs to the first exchange, as each is asked in order, and one that
// has more steps is the last one.
void HttpFront::take(ReplyTree::Taken reply) {
  if (early_.state == EarlyLogin::State::kAsked) {
    early_.state = EarlyLogin::State::kAnswered;
    is_outdated_ = true;  // the request logs in again, like any other
    return reply.error ? deny(*reply.error) : void();
  }
  CHECK(!pending_.empty() && !pending_.front().done, "a reply that no exchange waits for");
  auto& pending = pending_.front();
  if (reply.error &&
      (reply.error->code == ErrorCode::kNoKeyspace ||
       (pending.stage == Stage::kSelect && reply.error->code == ErrorCode::kGeneric))) {
    reply.error = Error{ErrorCode::kNoKeyspace, "no such keyspace"};
  }
  bound(pending, reply);
  pending.answers.push_back(std::move(reply));
  if (pending.answers.size() < pending.commands.size()) {
    return;
  }
  auto answers = std::move(pending.answers);
  if (pending.stage == Stage::kExchange) {
    return step(pending, pending.exchange->answered(std::move(answers)));
  }
  if (pending.stage == Stage::kLogin) {
    return on_login(pending, answers);
  }
  if (const auto* error = first_error(answers)) {
    return step(pending, error_response(*error));
  }
  const auto& ask = pending.exchange->ask();
  if (pending.stage == Stage::kSession) {
    positioned_ = has_session(ask);
    return begin_exchange(pending);
  }
  keyspace_ = ask.keyspace;
  set_session(pending);
}

// Returns false if the exchange needs the whole value.
bool HttpFront::put_slice(std::size_t total_bytes, ByteView slice) {
  auto& first = pending_.front();
  if (!first.is_sliced) {
    auto head = first.exchange->response_head();
    if (!head) {
      return false;
    }
    first.is_sliced = true;
    first.response = std::move(*head);
    first.framing.sliced_bytes = first.response.status == 200 ? total_bytes : 0;
    put_response(first);
  }
  if (first.response.status == 200 && !first.framing.head) {
    out_.append(slice);
  }
  return true;
}

void HttpFront::put_response(Pending& pending) {
  if (!pending.origin.empty()) {
    auto& response = pending.response;
    response.add_field("Access-Control-Allow-Origin", pending.origin);
    response.add_field("Access-Control-Expose-Headers",
                       "ETag, Kvorum-Version, Kvorum-Receipt, Kvorum-Session, Kvorum-Context, "
                       "Retry-After");
    response.add_field("Vary", "Origin");
  }
  if (options_.date) {
    pending.framing.date = options_.date();
  }
  append_response(pending.response, pending.framing, out_);
}

void HttpFront::flush() {
  while (!pending_.empty() && pending_.front().done) {
    auto& first = pending_.front();
    if (!first.is_sliced) {
      put_response(first);
    }
    request_bytes_ -= first.request_bytes;
    pending_.pop_front();
  }
  tell_to_go_on();
}

}  // namespace kvorum::front
