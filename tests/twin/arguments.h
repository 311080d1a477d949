// Random arguments. Keys and members come from small pools, so that commands meet each other's
// data.
#pragma once

#include "base/time.h"
#include "twin/random.h"

namespace kvorum::twin {

class Arguments {
 public:
  // `now` is the run's log time, and outlives this object.
  Arguments(Random& random, const WallMs& now);

  // `kind` is a name in a template (grammar.h).
  Bytes generate(ByteView kind);
  // The size of the pool of members.
  std::size_t members() const { return members_; }
  // Keeps a reply of DUMP for RESTORE.
  void keep_dump(Bytes payload) { dump_ = std::move(payload); }

 private:
  Bytes key(ByteView type);
  Bytes member();
  Bytes value();
  Bytes extreme();
  Bytes number(std::int64_t low, std::uint64_t range);
  Bytes score();
  Bytes crafted_zset();
  Bytes script();
  Bytes library();

  Random& random_;
  const WallMs& now_;
  std::size_t members_;
  Bytes dump_;
};

}  // namespace kvorum::twin
