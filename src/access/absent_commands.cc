#include "access/absent_commands.h"

#include "base/ascii.h"

namespace kvorum::access {

bool is_absent_command(ByteView name) {
  constexpr ByteView kNames =
      " asking bgrewriteaof bgsave cluster debug failover lastsave lolwut migrate module move "
      "pfdebug pfselftest psync readonly readwrite replicaof restore-asking save sentinel shutdown "
      "slaveof swapdb waitaof "
      "acl|load acl|save config|help config|rewrite function|help "
      "latency|graph memory|doctor memory|help memory|malloc-stats memory|purge memory|stats "
      "object|help script|debug script|help ";
  const auto has = [&](ByteView word) {
    return word.find(' ') == ByteView::npos && kNames.find(' ' + lower(word) + ' ') != kNames.npos;
  };
  return has(name) || has(name.substr(0, name.find('|')));
}

}  // namespace kvorum::access
