#include "app/import/advice.h"

#include <fmt/format.h>

#include "psync/replica_link.h"

namespace kvorum::app::importer {

std::string advice_after(const Error& error, const JobOptions& options, ByteView unfinished_key) {
  using enum ErrorCode;
  if (error.code == kOtherHistory) {
    return "This copy may now be the only one. If the source's present data is right, run the "
           "import again with --replace, which deletes the copy.";
  }
  // A repetition alone would stop at the same limit.
  const bool is_full = error.code == kOom || error.code == kDiskFull || error.code == kExecAbort;
  const bool is_denied = error.code == kBusy || error.code == kNoPerm;
  const ByteView start = is_full     ? "Make room, and then run"
                         : is_denied ? "Check the user's permissions and quotas, and then run"
                                     : "Run";
  // In a live database, --replace would delete the clients' keys.
  const ByteView flag = options.is_live() ? ""
                        : options.match   ? " with --overwrite, or into an empty database"
                                          : " with --replace";
  return fmt::format(
      "{} the import again{}.{}", start, flag,
      unfinished_key.empty()
          ? ""
          : fmt::format(" Before that, delete the temporary key: {}", unfinished_key));
}

}  // namespace kvorum::app::importer
