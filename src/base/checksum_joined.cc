// Apart from checksum.cc, whose inlined XXH3 cannot share its state with the library's.
#include <memory>

#ifdef KVORUM_XXH_DISPATCH
#include <xxh_x86dispatch.h>
#else
#include <xxhash.h>
#endif

#include "base/check.h"
#include "base/checksum.h"

namespace kvorum {

std::uint64_t joined_checksum(ByteView first, ByteView second) {
  const std::unique_ptr<XXH3_state_t, XXH_errorcode (*)(XXH3_state_t*)> state(XXH3_createState(),
                                                                              XXH3_freeState);
  CHECK(state != nullptr, "out of memory");
  XXH3_64bits_reset(state.get());
  XXH3_64bits_update(state.get(), first.data(), first.size());
  XXH3_64bits_update(state.get(), second.data(), second.size());
  return XXH3_64bits_digest(state.get());
}

}  // namespace kvorum
