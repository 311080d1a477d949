#include "access/absent_commands.h"

#include <algorithm>

#include "base/ascii.h"

namespace kvorum::access {

bool is_absent_command(ByteView name) {
  constexpr ByteView kNames =
      " asking cluster debug failover lolwut migrate move pfdebug pfselftest psync replicaof "
      "restore-asking sentinel shutdown slaveof swapdb "
      "clusterscan commandlog hotkeys trimslots kv.listing "
      "@bloom @cms @cuckoo @json @search @tdigest @timeseries @topk "
      "@array arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen "
      "armget armset arnext arop arring arscan arseek arset "
      "vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim "
      "acl|load acl|save config|help config|rewrite function|help "
      "latency|graph memory|help memory|malloc-stats "
      "module|help module|load module|loadex module|unload object|help script|debug script|help ";
  const auto has = [&](ByteView word) {
    return word.find(' ') == ByteView::npos && kNames.find(' ' + lower(word) + ' ') != kNames.npos;
  };
  // The modules that are distributed with Redis 8 and Valkey.
  constexpr ByteView kModulePrefixes[] = {"bf.",         "cf.",   "cms.",    "ft.",
                                          "_ft.",        "json.", "search.", "tdigest.",
                                          "timeseries.", "topk.", "ts."};
  const auto is_prefix = [name](ByteView prefix) {
    return name.size() > prefix.size() && same_word(name.substr(0, prefix.size()), prefix);
  };
  return std::ranges::any_of(kModulePrefixes, is_prefix) || has(name) ||
         has(name.substr(0, name.find('|')));
}

}  // namespace kvorum::access
