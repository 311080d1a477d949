// One client request of the workload: what is sent, what goes into the history, and how its answer
// is read.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "base/time.h"
#include "model/history.h"
#include "sim/engine/options.h"
#include "wire/reply_parser.h"

namespace kvorum::sim {

// How an answer turns into an outcome.
enum class Answer : std::uint8_t {
  kValue,        // get: a bulk or nil
  kDone,         // any answer that is no error
  kCompared,     // 1 or 0: a cas that took effect or whose compare failed
  kOldValue,     // getset: the value before, so it was a cas
  kTaken,        // getdel: the value before; nil: it was a get
  kNumber,       // incr
  kOneNumber,    // incr, alone in a transaction
  kSwapped,      // EXEC behind WATCH and GET: a cas of what the GET told
  kPair,         // two gets of one moment
  kNotRecorded,  // the judge does not know such a command
};

struct Request {
  // Sent right before it; what they are answered is not looked at, but for the value of a GET.
  std::vector<std::vector<std::string>> ahead;
  std::vector<std::string> args;
  HistoryRecord record;
  Answer answer = Answer::kDone;
  std::string twin;                       // a key to which the same happens at the same moment
  std::optional<std::string> twin_value;  // kPair: what it held
  bool flushes = false;                   // FLUSHDB: a delete of every key
};

// A request on its way.
struct Open {
  Request request;
  Instant sent{};
};

class RequestMaker {
 public:
  explicit RequestMaker(const Options& options) : options_(options) {}

  // `client` only makes values unique. `numbered`: its writes may be sent twice.
  Request draw(Prng& prng, std::uint32_t client, bool numbered);
  Request read(Prng& prng);
  Request final_read(std::size_t key) const;
  std::size_t keys() const { return static_cast<std::size_t>(options_.keys); }
  std::string key(std::size_t number) const;
  // All of them, and those that transactions write in pairs.
  std::vector<std::string> all_keys() const;

 private:
  Request write(Prng& prng, std::uint32_t client);
  Request change(Prng& prng, std::uint32_t client, std::string key);
  Request collection(Prng& prng);
  Request other(Prng& prng);
  Request transaction(Prng& prng, std::uint32_t client, bool numbered);
  Request script(Prng& prng, std::uint32_t client);
  std::string value(std::uint32_t client);
  std::string unique(std::uint32_t client);

  const Options& options_;
  std::uint64_t values_ = 0;
  std::map<std::string, std::string> last_written_;  // a guess for a cas to expect
};

// False if other loads need their keys in `main`.
bool may_flush(const Options& options);

// Whether the reply has the form of an answer to this request; an error has.
bool fits(const Request& request, const wire::Reply& reply);

// Fills in how the request ended, from its answer; null: no answer came.
void conclude(Request& request, const wire::Reply* reply);

}  // namespace kvorum::sim
